package redact

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const key = "q3Zr8Lw-0bTfXy7_KpA1mVd9sHcE4uNgJ2oRi6BzYe5xWtQl"

func TestContentIsRejected(t *testing.T) {
	for kind, value := range map[string]string{
		"key":                     key,
		"key with a newline":      key + "\n",
		"key in quotes":           `"` + key + `"`,
		"header":                  "Bearer " + key,
		"several lines":           "alpha\nbeta",
		"scoped token":            "alpha read:config/",
		"token with a comment":    "alpha # for ci",
		"PEM on one line":         "-----BEGIN PRIVATE KEY----- MC4C -----END PRIVATE KEY-----",
		"hex":                     "9f86d081884c7d65",
		"digits":                  "12345678901234567890",
		"UUID":                    "3b241101-e2bb-4255-8caf-4136c566a962",
		"password":                "Tr0ub4dor&3!x",
		"base64 with slashes":     "k7Qp/2mXv9Ld/Rt4Wz8Nc1Hs",
		"base64 with first slash": "/7Qp+2mXv9Ld/Rt4Wz8Nc1H=",
		"JSON web token":          "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.dBjftJeZ4CVP-mB92K27uhbUJU1p1r",
		"too long for a name":     strings.Repeat("x", 300),
	} {
		assert.Error(t, CheckFileName(value), kind)
	}
}

func TestNameOfMissingFileIsAccepted(t *testing.T) {
	for _, name := range []string{
		"", "tokens", "node1key.pem", "cluster-key-of-k8s-production-2025", "Secrets/Node1/ClusterKey",
		"My Documents/cluster key", "$CREDENTIALS_DIRECTORY/tokens", "~/9f86d081884c7d65", "./" + key,
		"/etc/dbdb/tokens\r", // An environment file from Windows leaves the carriage return.
		"/nix/store/b6gvzjyb2pg0kjfwrjmg1vfhh54ad73z-dbdb/key",
		"/var/lib/kubelet/pods/3b241101-e2bb-4255-8caf-4136c566a962/volumes/kubernetes.io~secret/dbdb/token",
		"/tmp/tmp.Xk3jD9sQ2f/key", "build/9f86d081884c7d65/key", strings.Repeat("/directory", 40) + "/key",
	} {
		assert.NoError(t, CheckFileName(name), name)
	}
}

func TestMissingFileInAnExistingDirectoryMayHaveAnyName(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("certs", 0o700))

	assert.NoError(t, CheckFileName("certs/RootCAcert"))
}

func TestExistingFileMayHaveAnyName(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(key, nil, 0o600))

	assert.NoError(t, CheckFileName(key))
}
