// Package kubernetes checks the manifest against the Kubernetes API types. It is a separate module, so that
// dbdb does not depend on them.
package kubernetes

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

type manifest struct {
	headless, clients core.Service
	network           networking.NetworkPolicy
	budget            policy.PodDisruptionBudget
	set               apps.StatefulSet
}

// decode rejects unknown, duplicate and wrongly capitalized fields, as the API server's strict validation does.
func decode[T any](t *testing.T, document, apiVersion, kind string) (object T) {
	text, err := yaml.YAMLToJSONStrict([]byte(document))
	require.NoError(t, err)
	var typ meta.TypeMeta
	require.NoError(t, json.UnmarshalCaseSensitivePreserveInts(text, &typ))
	require.Equal(t, meta.TypeMeta{APIVersion: apiVersion, Kind: kind}, typ)
	violations, err := json.UnmarshalStrict(text, &object)
	require.NoError(t, err)
	require.Empty(t, violations)
	return object
}

func load(t *testing.T) manifest {
	text, err := os.ReadFile("../../../cmd/dbdb/package/kubernetes.yaml")
	require.NoError(t, err)
	documents := strings.Split(string(text), "\n---\n")
	require.Len(t, documents, 5)
	return manifest{
		decode[core.Service](t, documents[0], "v1", "Service"),
		decode[core.Service](t, documents[1], "v1", "Service"),
		decode[networking.NetworkPolicy](t, documents[2], "networking.k8s.io/v1", "NetworkPolicy"),
		decode[policy.PodDisruptionBudget](t, documents[3], "policy/v1", "PodDisruptionBudget"),
		decode[apps.StatefulSet](t, documents[4], "apps/v1", "StatefulSet"),
	}
}

func TestSelectorsMatchThePods(t *testing.T) {
	m := load(t)
	pod := m.set.Spec.Template
	for k, selector := range []map[string]string{
		m.headless.Spec.Selector, m.clients.Spec.Selector, m.network.Spec.PodSelector.MatchLabels,
		m.network.Spec.Ingress[1].From[0].PodSelector.MatchLabels, m.budget.Spec.Selector.MatchLabels, m.set.Spec.Selector.MatchLabels,
		pod.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.LabelSelector.MatchLabels,
	} {
		assert.Equal(t, pod.Labels, selector, "selector %d", k)
	}
	assert.Contains(t, pod.Spec.Containers[0].Args, "--advertise-host=$(POD)."+m.headless.Name)
	assert.Equal(t, m.headless.Name, m.set.Spec.ServiceName)
}

func TestPortsMatchTheArguments(t *testing.T) {
	m := load(t)
	c, ingress := m.set.Spec.Template.Spec.Containers[0], m.network.Spec.Ingress
	assert.Subset(t, c.Args, []string{
		"--http-port=" + c.LivenessProbe.HTTPGet.Port.String(), "--http-port=" + c.ReadinessProbe.HTTPGet.Port.String(),
		"--http-port=" + ingress[0].Ports[0].Port.String(), "--raft-port=" + ingress[1].Ports[0].Port.String(),
	})
	assert.Equal(t, c.ReadinessProbe.HTTPGet.Port.IntVal, m.clients.Spec.Ports[0].Port)
}

func TestMountsHaveVolumes(t *testing.T) {
	set := load(t).set.Spec
	for _, mount := range set.Template.Spec.Containers[0].VolumeMounts {
		isVolume := slices.ContainsFunc(set.Template.Spec.Volumes, func(v core.Volume) bool { return v.Name == mount.Name })
		assert.True(t, isVolume || set.VolumeClaimTemplates[0].Name == mount.Name, mount.Name)
	}
}

// The quota follows the limit, so a pod that requested less could be evicted below its quota.
func TestMemoryRequestEqualsTheLimit(t *testing.T) {
	resources := load(t).set.Spec.Template.Spec.Containers[0].Resources
	assert.Positive(t, resources.Limits.Memory().Value())
	assert.Equal(t, resources.Limits.Memory().Value(), resources.Requests.Memory().Value())
}

func TestPodsMeetTheRestrictedSecurityLevel(t *testing.T) {
	pod := load(t).set.Spec.Template.Spec
	assert.Equal(t, new(true), pod.SecurityContext.RunAsNonRoot)
	assert.Equal(t, &core.SeccompProfile{Type: core.SeccompProfileTypeRuntimeDefault}, pod.SecurityContext.SeccompProfile)
	assert.Equal(t, &core.SecurityContext{
		AllowPrivilegeEscalation: new(false),
		ReadOnlyRootFilesystem:   new(true),
		Capabilities:             &core.Capabilities{Drop: []core.Capability{"ALL"}},
	}, pod.Containers[0].SecurityContext)
}

func TestLocallyLoadedImageIsNotPulled(t *testing.T) {
	assert.Equal(t, core.PullIfNotPresent, load(t).set.Spec.Template.Spec.Containers[0].ImagePullPolicy)
}

// Kubernetes would set DBDB_HTTP_PORT for the Service dbdb-http, and each node would log a warning.
func TestServicesSetNoVariables(t *testing.T) {
	assert.Equal(t, new(false), load(t).set.Spec.Template.Spec.EnableServiceLinks)
}
