package tokens

import (
	"testing"

	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check what a node logs about its token file: a warning about a likely mistake, and a fingerprint
// with which operators compare nodes. A scoped token is followed by permissions, such as "read:a/". A full
// token has no such list, and may do everything.

const root, app = "4f1c9a7e4f1c9a7e", "7c41d07c41d07c41"

// warningsOfLast loads each text in turn, and returns the lines of the last one that cause a warning.
func warningsOfLast(t *testing.T, texts ...string) (warnings []int) {
	f, err := openText(t, texts[0])
	require.NoError(t, err)
	var audit Audit
	for _, text := range texts {
		testkit.WriteFile(t, f.path, text+"\n")
		_ = f.Read()
		_, warnings = audit.Review(f)
	}
	return warnings
}

func TestScopedTokenThatBecomesFullIsWarnedAboutOnce(t *testing.T) {
	const scoped, full = root + "\n" + app + " read:a/", root + "\n" + app
	warning := []int{2}
	for name, tc := range map[string]struct {
		versions []string // the successive contents of the file
		want     []int
	}{
		"permissions deleted":       {versions: []string{scoped, full}, want: warning},
		"disabled by a typo first":  {versions: []string{scoped, full + " raed:a/", full}, want: warning},
		"removed first":             {versions: []string{scoped, root, full}, want: warning},
		"made full a second time":   {versions: []string{scoped, full, scoped, full}, want: warning},
		"moved after the warning":   {versions: []string{scoped, full, "# moved down\n" + full}, want: nil},
		"full token becomes scoped": {versions: []string{full, scoped}, want: nil},
	} {
		warnings := warningsOfLast(t, tc.versions...)

		assert.Equal(t, tc.want, warnings, name)
	}
}

func newKey(t *testing.T) *rpc.Key {
	path := testkit.TempFile(t, "key", rpc.NewSecret())
	key, err := rpc.OpenKey(path)
	require.NoError(t, err)
	return key
}

func fingerprintOf(t *testing.T, text string, key *rpc.Key) Fingerprint {
	f, err := openText(t, text)
	require.NoError(t, err)
	return f.Fingerprint(key)
}

// A reader of the log must not be able to hash a guessed token and compare the result with the fingerprint.
func TestFingerprintCannotConfirmAGuess(t *testing.T) {
	admin := fingerprintOf(t, "admin", nil)
	hunter2 := fingerprintOf(t, "hunter2", nil)
	assert.Equal(t, admin, hunter2, "without a cluster key, a weak token must not affect the fingerprint")
	assert.Equal(t, 1, admin.Omitted)

	withKey := fingerprintOf(t, "admin", newKey(t))
	withOtherKey := fingerprintOf(t, "admin", newKey(t))
	assert.NotEqual(t, withKey, withOtherKey, "the fingerprint must depend on the cluster key")
}

func TestFingerprintDependsOnMeaningOnly(t *testing.T) {
	for _, tc := range []struct {
		key  *rpc.Key
		a, b string // two tokens
	}{
		{key: nil, a: rpc.NewSecret(), b: rpc.NewSecret()},
		{key: newKey(t), a: "a", b: "b"},
	} {
		key, a, b := tc.key, tc.a, tc.b
		original := fingerprintOf(t, a+" read:x write:y\n"+b, key)

		reformatted := fingerprintOf(t, "# note\r\n"+a+"\twrite:y read:x\r\n"+b+"\r\n", key)
		assert.Equal(t, original, reformatted)

		for change, text := range map[string]string{
			"tokens swapped":     b + " read:x write:y\n" + a,
			"permission removed": a + " read:x\n" + b,
			"lines swapped":      b + "\n" + a + " read:x write:y",
		} {
			changed := fingerprintOf(t, text, key)
			assert.NotEqual(t, original.Sum, changed.Sum, change)
		}
	}
}
