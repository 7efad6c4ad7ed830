package tokens

import (
	"testing"

	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root, app = "4f1c9a7e4f1c9a7e", "7c41d07c41d07c41"

// warningsOfLast loads each text in turn, and returns the warnings about the last one.
func warningsOfLast(t *testing.T, texts ...string) (warnings []Warning) {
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
	want := []Warning{{2, madeFull}}
	assert.Equal(t, want, warningsOfLast(t, scoped, full))
	assert.Equal(t, want, warningsOfLast(t, scoped, full+" #read:a/"))
	assert.Equal(t, want, warningsOfLast(t, scoped, full+" raed:a/", full), "by way of a typo")
	assert.Equal(t, want, warningsOfLast(t, scoped, root, full), "by way of a removal")
	assert.Equal(t, want, warningsOfLast(t, scoped, full, scoped, full))
	assert.Empty(t, warningsOfLast(t, scoped, full, "# moved down\n"+full))
	assert.Empty(t, warningsOfLast(t, full, scoped))
}

func TestPermissionsInACommentAreWarnedAbout(t *testing.T) {
	for _, rest := range []string{" #read:a/", " # write:a/ read:b/", "#read:a/"} {
		assert.Equal(t, []Warning{{1, commentedOut}}, warningsOfLast(t, app+rest), rest)
	}
	for _, rest := range []string{" # operators", " read:a/ #write:a/", " # not read:a/"} {
		assert.Empty(t, warningsOfLast(t, app+rest), rest)
	}
}

func TestGuessableTokenIsWarnedAbout(t *testing.T) {
	for _, text := range []string{
		"[apps]", "[team-1-applications]", "ProductionApplications:", "--------------------", "${DBDB_ADMIN_TOKEN}",
		"token,permissions", "a1b2c3", "changeme write:a/",
	} {
		assert.Equal(t, []Warning{{2, guessable}}, warningsOfLast(t, root, root+"\n"+text), text)
	}
	for _, token := range []string{rpc.NewSecret(), app, "0b9d6a52-7f1e-4c38-9a44-d2e86b1c05f7", "qXvTmRwLkZpHsNbYcJ=="} {
		assert.Empty(t, warningsOfLast(t, token), token)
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

func TestFingerprintCannotConfirmAGuess(t *testing.T) {
	assert.Equal(t, fingerprintOf(t, "admin", nil), fingerprintOf(t, "hunter2", nil))
	assert.Equal(t, 1, fingerprintOf(t, "admin", nil).Omitted)
	assert.NotEqual(t, fingerprintOf(t, "admin", newKey(t)), fingerprintOf(t, "admin", newKey(t)))
}

func TestFingerprintDependsOnMeaningOnly(t *testing.T) {
	for key, tokens := range map[*rpc.Key][2]string{nil: {rpc.NewSecret(), rpc.NewSecret()}, newKey(t): {"a", "b"}} {
		a, b := tokens[0], tokens[1]
		original := fingerprintOf(t, a+" read:x write:y\n"+b, key)
		assert.Equal(t, original, fingerprintOf(t, "# note\r\n"+a+"\twrite:y read:x\r\n"+b+"\r\n", key))
		for _, other := range []string{b + " read:x write:y\n" + a, a + " read:x\n" + b, b + "\n" + a + " read:x write:y"} {
			assert.NotEqual(t, original.Sum, fingerprintOf(t, other, key).Sum)
		}
	}
}
