package tokens

import (
	"testing"

	"dbdb/kvstore/api"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// heading has the form of a token.
const heading = "production-cluster-1"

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
	const alone = "line 2: only the file's first token may stand alone, and that is the word on line 1"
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
		app:                              alone,
		app + " # read-only dashboard":   alone,
		app + " #read:a/":                alone,
		app + " # full":                  alone,
		app + "\nfull":                   alone,
		app + "\n  raed:a/":              alone,
		heading:                          alone,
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

func TestFirstTokenMustNotHaveItsPermissionsCommentedOut(t *testing.T) {
	for _, rest := range []string{" #read:a/", "\t## Write:a/ read:b/", " # the shop read:a/"} {
		_, err := openStrictly(t, app+rest)

		assert.ErrorContains(t, err, "line 1: all permissions are commented out", rest)
	}
}

func TestOtherCommentsAreNoSlip(t *testing.T) {
	for _, rest := range []string{" # operators", " read:a/ #write:a/", " # read: the wiki", " full # was read:a/"} {
		_, err := openStrictly(t, app+rest)

		assert.NoError(t, err, rest)
	}
}

// Only the node can judge a client's token. A node of dbdbtest, for example, accepts any word.
func TestClientMaySendAnyWord(t *testing.T) {
	for _, token := range []string{"hunter2", "read:3f2a", "p@ss!"} {
		f, err := Open(testkit.TempFile(t, "tokens", token+"\nanother\n"))

		require.NoError(t, err)
		assert.Equal(t, token, f.First())
	}
}

// afterEdits starts with the first version of a file, reloads each later version, and returns the last result.
func afterEdits(t *testing.T, versions ...string) (*File, error) {
	f, err := openStrictly(t, versions[0]+"\n")
	require.NoError(t, err)
	for _, text := range versions[1:] {
		testkit.WriteFile(t, f.path, text+"\n")
		err = f.Read()
	}
	return f, err
}

func TestMisspelledPermissionOnTheNextLineDoesNotWidenANewFirstToken(t *testing.T) {
	f, err := afterEdits(t, root, app+"\n  raed:a/")

	require.Error(t, err)
	assert.Nil(t, f.Permissions(app))
}

func TestPermissionOnTheNextLineDisablesTheFirstToken(t *testing.T) {
	f, err := afterEdits(t, app, app+"\n  read:a/")

	require.Error(t, err)
	assert.Nil(t, f.Permissions(app))
}

func TestHeadingAboveTheFirstTokenGetsNoAccess(t *testing.T) {
	f, err := afterEdits(t, root, heading+"\n"+root)

	assert.ErrorContains(t, err, "If either line is a heading, put a # before it. Otherwise write")
	assert.Nil(t, f.Permissions(heading))
}

const appIsScoped, appIsFull = app + " read:a/", app + " full"

// An operator may take a token without permissions for one that may do nothing.
func TestScopedFirstTokenDoesNotBecomeFullByStandingAlone(t *testing.T) {
	for name, versions := range map[string][]string{
		"permissions deleted":      {appIsScoped, app},
		"reloaded again":           {appIsScoped, app, app},
		"disabled by a typo first": {appIsScoped, app + " raed:a/", app},
		"full at first":            {app, appIsScoped, app},
		"removed first":            {appIsScoped, root, app},
		"all tokens revoked first": {appIsScoped, "# none", "# none", app},
	} {
		f, err := afterEdits(t, versions...)

		assert.ErrorContains(t, err, "line 1: the token was scoped or disabled", name)
		assert.Nil(t, f.Permissions(app), name)
	}
}

func TestRevokingTheFirstTokenPromotesNoDisabledLine(t *testing.T) {
	for name, before := range map[string]string{
		"a new line":     root,
		"a scoped token": root + "\n" + appIsScoped,
		"a full token":   root + "\n" + appIsFull,
		"a former first": app,
	} {
		rootIsFirst := root + " full\n" + app

		f, err := afterEdits(t, before, rootIsFirst, "# "+rootIsFirst)

		assert.ErrorContains(t, err, "line 2: the token was scoped or disabled", name)
		assert.Nil(t, f.Permissions(app), name)
	}
}

func TestReloadGivesFullAccess(t *testing.T) {
	const appended = root + "\n" + appIsFull
	for name, versions := range map[string][]string{
		"a new first token":                  {root, app},
		"a new first token after a typo":     {root, app + " raed:a/", app},
		"a later token that says so":         {root, appended},
		"a scoped token that says so":        {appIsScoped, appIsFull},
		"a refused first token that says so": {root, root + "\n" + app, app, appIsFull},
		"a rotation":                         {root, appended, app},
		"a rotation that ends in two saves":  {root, appended, app + "\n" + appIsFull, app},
		"a rotation that forgot the word":    {root, root + "\n" + app, appended, app},
		"a heading on top is deleted again":  {app, heading + "\n" + app, heading + "\n" + app, app},
		"a token on top is moved down":       {app, root + " read:a/\n" + app, app + "\n" + root + " read:a/"},
	} {
		f, err := afterEdits(t, versions...)

		require.NoError(t, err, name)
		assert.Equal(t, &api.Permissions{Full: true}, f.Permissions(app), name)
	}
}

func TestTokenThatSaysFullIsEnabledBesideAnInvalidLine(t *testing.T) {
	f, err := afterEdits(t, root, root+"\n[apps]\n"+appIsFull)

	require.Error(t, err)
	assert.Equal(t, &api.Permissions{Full: true}, f.Permissions(app))
}

func TestRotationThatEndsWithoutANewlineKeepsTheNewToken(t *testing.T) {
	f, err := openStrictly(t, root+"\n"+appIsFull+"\n")
	require.NoError(t, err)
	testkit.WriteFile(t, f.path, app)

	require.NoError(t, f.Read())

	assert.NotNil(t, f.Permissions(app))
}

// A reload may catch the file between a new token and its permissions.
func TestNewFirstTokenWithoutANewlineWaitsForTheNextReload(t *testing.T) {
	f, err := openStrictly(t, root+"\n")
	require.NoError(t, err)
	testkit.WriteFile(t, f.path, app)

	require.NoError(t, f.Read())
	assert.Nil(t, f.Permissions(app))

	require.NoError(t, f.Read())
	assert.NotNil(t, f.Permissions(app))
}
