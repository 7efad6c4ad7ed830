package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// deployed starts three nodes twice as a file of cmd/dbdb/package says. Each host is an address of loopback,
// and all have the same ports.
func deployed(t *testing.T, hosts [3]string, command func(read func(name string) string, host string) (env, args []string)) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has more than one address on loopback")
	}
	dir, ports := t.TempDir(), freePorts(2)
	words := []string{"2221", fmt.Sprint(ports[0]), "8221", fmt.Sprint(ports[1]), "/var/lib/dbdb", "data"}
	for k, host := range hosts {
		words = append(words, host, fmt.Sprintf("127.0.0.%d", k+1))
	}
	read := func(name string) string {
		text := testkit.ReadFile(t, "../../cmd/dbdb/package/"+name)
		return strings.NewReplacer(words...).Replace(text)
	}
	var servers []*server
	for k := range hosts {
		s := newServer(t, k+1, fmt.Sprintf("%s/%d", dir, k), ports[1], ports[0])
		require.NoError(t, os.Mkdir(s.dir, 0o700))
		s.host = fmt.Sprintf("127.0.0.%d", k+1)
		env, args := command(read, s.host)
		s.via, s.args = append(append([]string{"env"}, env...), "DBDB_BIND="+s.host, "DBDB_STOP_DELAY=0s"), args
		servers = append(servers, s)
	}
	for range 2 { // the same files start the cluster again
		startAll(servers)
		servers[2].set("x", "1")
		assert.Equal(t, "1", servers[0].get("x"))
		for _, s := range servers {
			s.stop()
		}
	}
}

// A container that mounts the repository may run as another user, for whom git does not read it. With the umask
// of a careful root, others can still read what is installed.
func TestHistoricInstallWhereGitRefusesTheRepository(t *testing.T) {
	requireCommit(t, "HEAD")
	makefile, err := filepath.Abs("../../Makefile")
	require.NoError(t, err)
	clone := filepath.Join(t.TempDir(), "dbdb")
	shell(t, "git", "clone", "-q", "../..", clone)
	install := exec.Command("sh", "-c", `umask 077; make -s -C "$0" -f "$1" install DESTDIR="$0/root" >&2 && find "$0/root" ! -perm -044`, clone, makefile)
	install.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false", "GIT_TEST_ASSUME_DIFFERENT_OWNER=true")
	install.Stderr = t.Output()
	out, err := install.Output()
	assert.NoError(t, err)
	assert.Empty(t, string(out))
}

// Three hosts have the same dbdb.conf, with the lines for a new cluster.
func TestServiceOfThePackage(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	deployed(t, [3]string{"host1", "host2", "host3"}, func(read func(string) string, host string) (env, args []string) {
		unit := strings.ReplaceAll(read("dbdb.service"), "%H", host)
		require.Contains(t, unit, "\nExecStart=/usr/bin/dbdb\n", "all flags are variables")
		return append(find(t, `(?m)^Environment=(.*)`, unit), find(t, `(?m)^#(DBDB_PEERS=.*)`, read("dbdb.conf"))...), nil
	})
}
