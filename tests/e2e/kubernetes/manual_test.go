package kubernetes

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	"sigs.k8s.io/json"
)

// inManual returns the first group of each match in the page that has the kubectl commands.
func inManual(t *testing.T, pattern string) (found []string) {
	text, err := os.ReadFile("../../../cmd/dbdb/docs/kubernetes.md")
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		found = append(found, match[1])
	}
	require.NotEmpty(t, found)
	return found
}

// The next "kubectl apply" would undo any other number, and delete pods that remain voters.
func TestManualScalesByCommandOnlyToStopAllPods(t *testing.T) {
	for _, replicas := range inManual(t, `kubectl scale .*--replicas=(\d+)`) {
		assert.Equal(t, "0", replicas)
	}
}

func TestRecoveryPodRunsLikeANode(t *testing.T) {
	var recovery core.Pod
	overrides := strings.Replace(inManual(t, `(?s)--overrides='(.*?)' &&`)[0], "'$1'", inManual(t, `mount_claim (data-\S+)`)[0], 1)
	violations, err := json.UnmarshalStrict([]byte(overrides), &recovery)
	require.NoError(t, err)
	require.Empty(t, violations)

	set := load(t).set
	node := set.Spec.Template.Spec
	claim := set.Spec.VolumeClaimTemplates[0].Name + "-" + set.Name + "-0"
	assert.Equal(t, claim, recovery.Spec.Volumes[0].PersistentVolumeClaim.ClaimName)
	assert.Equal(t, node.Containers[0].VolumeMounts[0], recovery.Spec.Containers[0].VolumeMounts[0])
	assert.Equal(t, node.EnableServiceLinks, recovery.Spec.EnableServiceLinks)
	assert.Equal(t, node.SecurityContext, recovery.Spec.SecurityContext)
	assert.Equal(t, node.Containers[0].SecurityContext, recovery.Spec.Containers[0].SecurityContext)
	assert.Equal(t, node.Containers[0].ImagePullPolicy, recovery.Spec.Containers[0].ImagePullPolicy)
}

func TestClaimOfARestoreIsTheOneThatTheStatefulSetWouldCreate(t *testing.T) {
	var claim core.PersistentVolumeClaim
	violations, err := json.UnmarshalStrict([]byte(inManual(t, `echo '([^']*)' \| kubectl create`)[0]), &claim)
	require.NoError(t, err)
	require.Empty(t, violations)

	set := load(t).set
	template := set.Spec.VolumeClaimTemplates[0]
	assert.Equal(t, template.Name+"-"+set.Name+"-0", claim.Name)
	assert.Equal(t, set.Spec.Selector.MatchLabels, claim.Labels)
	assert.Equal(t, template.Spec, claim.Spec)
}
