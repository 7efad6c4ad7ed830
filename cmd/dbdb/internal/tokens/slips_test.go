package tokens

import (
	"testing"

	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A scoped token is followed by permissions, such as "read:a/". A full token has no such list, and may do everything.
const root, app = "4f1c9a7e4f1c9a7e", "7c41d07c41d07c41"

func openStrictly(t *testing.T, text string) (*File, error) {
	return OpenStrict(testkit.TempFile(t, "tokens", text))
}

func TestGeneratedTokensHaveTheForm(t *testing.T) {
	for source, token := range map[string]string{
		"dbdb key":                 rpc.NewSecret(),
		"hex with only digits":     "01234567890123456789012345678901",
		"hex with only letters":    "abcdefabcdefabcdefabcdefabcdefab",
		"base64 without a digit":   "qXvTmRwL+kZpHsNb/YcJqXvTmRwLkZpH",
		"base64 with padding":      "k7Qp/2mXv9Ld+Rt4Wz8Nc1==",
		"uuidgen":                  "0b9d6a52-7f1e-4c38-9a44-d2e86b1c05f7",
		"the shortest with digits": "a.b_c~d-e+f/ghi1",
		"the shortest without":     "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
	} {
		_, err := openStrictly(t, token+"\n")

		assert.NoError(t, err, source)
	}
}

func TestSlipFailsTheStartAndGrantsNothingAtAReload(t *testing.T) {
	const notAToken = "line 2: the first word is not a token"
	const commentedOut = "line 2: all permissions are commented out"
	const wrapped = "line 3: write the token first"
	for slip, want := range map[string]string{
		"[apps]":                         notAToken,
		"[team-1-applications]":          notAToken,
		"------------------------------": notAToken,
		"${DBDB_ADMIN_TOKEN_1}":          notAToken,
		"changeme write:a/":              notAToken,
		"abcdefghijklmn1":                notAToken,
		"abcdefghijklmnopqrstuvwxy":      notAToken,
		app + "=read":                    notAToken,
		app + ",read:a/":                 notAToken,
		app + "#read:a/":                 notAToken,
		app + " #read:a/":                commentedOut,
		app + "\t## Write:a/ read:b/":    commentedOut,
		app + " # the shop read:a/":      commentedOut,
		app + "\n  - read:a/":            wrapped,
		app + "\n  read:a/":              wrapped,
		app + "\nread:3f2a":              wrapped,
		app + "\nread:":                  wrapped,
		app + "\nread:a write:b":         wrapped,
		app + "\n\"write:*\"":            wrapped,
	} {
		text := root + "\n" + slip + "\n"
		_, err := openStrictly(t, text)
		require.ErrorContains(t, err, want, slip)
		assert.NotContains(t, err.Error(), app, "the error must not reveal the token")

		f, err := openStrictly(t, root+"\n"+app+" read:a/\n")
		require.NoError(t, err)
		testkit.WriteFile(t, f.path, text)
		require.ErrorAs(t, f.Read(), new(*LineError), slip)
		assert.NotNil(t, f.Permissions(root), slip)
		assert.Len(t, f.current.Load().permissions, 1, slip)
	}
}

func TestOtherCommentsAreNoSlip(t *testing.T) {
	for _, rest := range []string{" # operators", " read:a/ #write:a/", " # read: the wiki"} {
		_, err := openStrictly(t, app+rest)

		assert.NoError(t, err, rest)
	}
}

// Only the node can judge a client's token. A node of dbdbtest, for example, accepts any word.
func TestClientMaySendAnyWord(t *testing.T) {
	for _, token := range []string{"hunter2", "read:3f2a", "p@ss!"} {
		f, err := openText(t, token+"\n")

		require.NoError(t, err)
		assert.Equal(t, token, f.First())
	}
}

func TestMisspelledPermissionOnTheNextLineDoesNotWidenItsToken(t *testing.T) {
	f, err := openStrictly(t, root+"\n"+app+" read:a/\n")
	require.NoError(t, err)

	testkit.WriteFile(t, f.path, root+"\n"+app+"\n  raed:a/\n")
	require.Error(t, f.Read())

	assert.NotNil(t, f.Permissions(root))
	assert.Nil(t, f.Permissions(app))
}

// afterEdits starts with the first version of a file, reloads each later version, and returns the last result.
func afterEdits(t *testing.T, versions []string) (*File, error) {
	f, err := openStrictly(t, versions[0]+"\n")
	require.NoError(t, err)
	for _, text := range versions[1:] {
		testkit.WriteFile(t, f.path, text+"\n")
		err = f.Read()
	}
	return f, err
}

const appIsScoped, appIsFull = root + "\n" + app + " read:a/", root + "\n" + app

// An operator may take a token without permissions for one that may do nothing.
func TestScopedTokenDoesNotBecomeFullAtAReload(t *testing.T) {
	for name, versions := range map[string][]string{
		"permissions deleted":      {appIsScoped, appIsFull},
		"reloaded again":           {appIsScoped, appIsFull, appIsFull},
		"disabled by a typo first": {appIsScoped, appIsFull + " raed:a/", appIsFull},
		"full at first":            {appIsFull, appIsScoped, appIsFull},
		"removed first":            {appIsScoped, root, appIsFull},
		"all tokens revoked first": {appIsScoped, "# none", "# none", appIsFull},
	} {
		f, err := afterEdits(t, versions)

		assert.ErrorContains(t, err, "line 2: the token has lost all its permissions", name)
		assert.Nil(t, f.Permissions(app), name)
		assert.NotNil(t, f.Permissions(root), name)
	}
}

func TestReloadGivesFullAccessToANewToken(t *testing.T) {
	for name, versions := range map[string][]string{
		"new token":              {root, appIsFull},
		"new token after a typo": {root, appIsFull + " raed:a/", appIsFull},
	} {
		f, err := afterEdits(t, versions)

		require.NoError(t, err, name)
		assert.True(t, f.Permissions(app).Full, name)
	}
}

// A reload may catch the file between a new token and its permissions.
func TestNewFullTokenWithoutANewlineWaitsForTheNextReload(t *testing.T) {
	f, err := openStrictly(t, root+"\n")
	require.NoError(t, err)
	testkit.WriteFile(t, f.path, appIsFull)

	require.NoError(t, f.Read())
	assert.Nil(t, f.Permissions(app))

	require.NoError(t, f.Read())
	assert.NotNil(t, f.Permissions(app))
}
