package secrets

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// Mounting needs root, so these tests write a mount table in Linux's format instead. Linux appends "//deleted"
// to the source of a mount whose file was replaced. The node reaches its secret through a symbolic link.

// The mount points are relative to the secret's directory.
const theFile, itsDirectory, folderAbove = "my secret", ".", ".."

// hostChange is a change on the host, as a container sees it.
type hostChange struct {
	mountPoint    string
	before, after string        // the mount's source
	isUndone      bool          // whether the host undoes the change after 5 s
	watchFor      time.Duration // a minute by default
}

// watchDuring watches the file of a flag during a change, as the only member of a cluster. It returns the
// number of warnings, and the error that would end the node.
func watchDuring(t *testing.T, flag string, change hostChange) (warnings int, err error) {
	dir, err := filepath.EvalSymlinks(filepath.Dir(testkit.TempFile(t, theFile, "secret\n")))
	require.NoError(t, err)
	link, table := filepath.Join(dir, "link"), filepath.Join(dir, "mountinfo")
	require.NoError(t, os.Symlink(theFile, link))
	mount := func(source string) {
		mountPoint := strings.ReplaceAll(filepath.Join(dir, change.mountPoint), " ", `\040`)
		line := fmt.Sprintf("61 25 8:1 %s %s rw - ext4 /dev/sda1 rw\n", source, mountPoint)
		testkit.WriteFile(t, table, "25 1 0:40 / / rw - overlay overlay rw\n"+line)
	}

	var log testkit.Buffer
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(change.watchFor, time.Minute))
		defer cancel()
		mount(change.before)
		var g errgroup.Group
		Watch(ctx, &g, Options{
			Paths: map[string]string{flag: link}, MountTable: table, Logger: log.Logger(), Place: placed(0, 1), PublishRename: func() {},
		})
		synctest.Wait()
		mount(change.after)
		if change.isUndone {
			time.Sleep(5 * time.Second)
			mount(change.before)
		}
		err = g.Wait()
	})
	return strings.Count(log.String(), "cannot see a new "+flag), err
}

func placed(place, members int) func() (int, int) {
	return func() (int, int) { return place, members }
}

var replacements = map[string]hostChange{
	"file replaced":                {mountPoint: theFile, before: "/etc/secret", after: "/etc/secret//deleted"},
	"file kept as a backup":        {mountPoint: theFile, before: "/etc/secret", after: "/etc/secret~"},
	"file whose folder is renamed": {mountPoint: theFile, before: "/etc/dbdb/secret", after: "/etc/old/secret"},
	"folder above replaced":        {mountPoint: folderAbove, before: "/etc/shop", after: "/etc/shop.old"},
	"directory deleted":            {mountPoint: itsDirectory, before: "/etc/dbdb", after: "/etc/dbdb//deleted"},
	"directory kept as a backup":   {mountPoint: itsDirectory, before: "/etc/dbdb", after: "/etc/dbdb.old"},
}

func TestReplacedMountOfASecretThatGrantsAccessEndsTheNode(t *testing.T) {
	for _, flag := range []string{"--token-file", "--cluster-key"} {
		for name, change := range replacements {
			_, err := watchDuring(t, flag, change)

			assert.ErrorContains(t, err, "cannot see a new "+flag, name)
		}
	}
}

func TestReplacedMountOfACertificateCausesOneWarning(t *testing.T) {
	for name, change := range replacements {
		warnings, err := watchDuring(t, "--tls-cert", change)

		assert.NoError(t, err, name)
		assert.Equal(t, 1, warnings, name)
	}
}

func TestMoveThatIsSoonUndoneCausesOnlyAWarning(t *testing.T) {
	change := hostChange{mountPoint: theFile, before: "/etc/secret", after: "/etc/secret~", isUndone: true}

	warnings, err := watchDuring(t, "--token-file", change)

	assert.NoError(t, err)
	assert.Equal(t, 1, warnings)
}

func TestRenameAboveAMountedDirectoryCausesOnlyAnHourlyWarning(t *testing.T) {
	change := hostChange{mountPoint: itsDirectory, before: "/srv/project/secrets", after: "/srv/renamed/secrets", watchFor: 61 * time.Minute}

	warnings, err := watchDuring(t, "--token-file", change)

	assert.NoError(t, err)
	assert.Equal(t, 2, warnings)
}

func TestSourceThatWasUnlinkedAtTheStartCausesOneWarning(t *testing.T) {
	change := hostChange{mountPoint: theFile, before: "/etc/secret//deleted", after: "/etc/secret//deleted"}

	warnings, err := watchDuring(t, "--token-file", change)

	assert.NoError(t, err)
	assert.Equal(t, 1, warnings)
}

func TestMembersStayApartWheneverEachNoticesTheReplacement(t *testing.T) {
	const members = 3
	start := time.Now()
	turnOf := func(place int, noticed time.Duration) time.Time {
		earliest := start.Add(noticed)
		turn := Options{Place: placed(place, members)}.nextTurn(earliest)
		require.WithinRange(t, turn, earliest, earliest.Add(members*Turn))
		return turn
	}

	for place := range members {
		next := (place + 1) % members
		for lag := time.Duration(0); lag < 2*members*Turn; lag += time.Second {
			gap := turnOf(place, 0).Sub(turnOf(next, lag))

			assert.GreaterOrEqual(t, gap.Abs(), Turn)
		}
	}
}

func TestNodeWithoutOtherMembersWaitsForNoTurn(t *testing.T) {
	now := time.Now()

	assert.Equal(t, now, Options{Place: placed(0, 1)}.nextTurn(now), "the only member")
	assert.Equal(t, now, Options{Place: placed(-1, 3)}.nextTurn(now), "a removed node")
}

func TestCurrentMountCausesNoMessage(t *testing.T) {
	for name, change := range map[string]hostChange{
		"edited in place":          {mountPoint: theFile, before: "/etc/secret", after: "/etc/secret"},
		"replaced in a directory":  {mountPoint: itsDirectory, before: "/etc/dbdb", after: "/etc/dbdb"},
		"another file is replaced": {mountPoint: "other", before: "/etc/other", after: "/etc/other//deleted"},
	} {
		warnings, err := watchDuring(t, "--token-file", change)

		assert.NoError(t, err, name)
		assert.Zero(t, warnings, name)
	}
}
