package tokens

import (
	"testing"

	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the fingerprint that a node logs, with which operators compare the nodes' token files.

func newKey(t *testing.T) *rpc.Key {
	path := testkit.TempFile(t, "key", rpc.NewSecret())
	key, err := rpc.OpenKey(path)
	require.NoError(t, err)
	return key
}

func fingerprintOf(t *testing.T, text string, key *rpc.Key) Fingerprint {
	f, err := openStrictly(t, text)
	require.NoError(t, err)
	return f.Fingerprint(key)
}

// A reader of the log must not be able to hash a guessed token and compare the result with the fingerprint.
func TestFingerprintCannotConfirmAGuess(t *testing.T) {
	const guessable = "administrator-2027"
	admin := fingerprintOf(t, guessable, nil)
	hunter2 := fingerprintOf(t, "hunter2-hunter2-hunter2", nil)
	assert.Equal(t, admin, hunter2, "without a cluster key, a weak token must not affect the fingerprint")
	assert.Equal(t, 1, admin.Omitted)

	withKey := fingerprintOf(t, guessable, newKey(t))
	withOtherKey := fingerprintOf(t, guessable, newKey(t))
	assert.NotEqual(t, withKey, withOtherKey, "the fingerprint must depend on the cluster key")
}

func TestFingerprintDependsOnMeaningOnly(t *testing.T) {
	for _, tc := range []struct {
		key  *rpc.Key
		a, b string // two tokens
	}{
		{key: nil, a: rpc.NewSecret(), b: rpc.NewSecret()},
		{key: newKey(t), a: app, b: root},
	} {
		key, a, b := tc.key, tc.a, tc.b
		original := fingerprintOf(t, a+" read:x write:y\n"+b+" full", key)

		reformatted := fingerprintOf(t, "# note\r\n"+a+"\twrite:y read:x\r\n"+b+"\tfull\r\n", key)
		assert.Equal(t, original, reformatted)

		for change, text := range map[string]string{
			"tokens swapped":     b + " read:x write:y\n" + a + " full",
			"permission removed": a + " read:x\n" + b + " full",
			"lines swapped":      b + "\n" + a + " read:x write:y",
		} {
			changed := fingerprintOf(t, text, key)
			assert.NotEqual(t, original.Sum, changed.Sum, change)
		}
	}
}
