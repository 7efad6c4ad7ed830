package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	dbdb "dbdb/httpapi/client"
	"dbdb/raft"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// useEveryCommand exercises a CLI as applications do.
func useEveryCommand(t *testing.T, binary string, servers []*server) {
	script := exec.Command("bash", "-euc", `
		cd "$1"; dbdb() { "$0" "$@"; }
		dbdb set user/1 Ada
		dbdb set --if 0 user/1 Grace || echo "exit $?"
		dbdb lock job "$0" get user/1; echo
		dbdb export user/ > backup
		dbdb set --if 0 --ttl 1h user/ttl 1
		dbdb del --prefix user/
		dbdb import --exact < backup
		dbdb list --keys user/
		await() { until grep -qs "$1" "$2"; do kill -0 $!; sleep 0.05; done; }
		"$0" watch user/ > lines & await Ada lines
		dbdb del user/1
		await deleted lines; kill $!
		dbdb set --ttl 1h job web3
		"$0" lock job true 2> waiter & await web3 waiter
		dbdb del job; wait $!
		dbdb health > /dev/null; dbdb members > /dev/null`, binary, t.TempDir())
	script.Env = append(script.Environ(), "DBDB_HTTP="+strings.Join(addresses(servers), ","))
	out := mustRun(t, script)
	assert.Regexp(t, `^dbdb: "user/1" exists.*\nexit 5\nAda\nuser/1\n$`, out)
}

func TestHistoricCLIWorksWithNewNodes(t *testing.T) {
	forEachRelease(t, func(t *testing.T, old string) { useEveryCommand(t, old, startCluster(t, 3)) }, release8, release9)
}

// Without a renewal, the command would be terminated after half the TTL.
func TestHistoricCLIRenewsItsLockOnNewNodes(t *testing.T) {
	old := buildRelease(t, release9)
	t.Parallel()
	code, out := cli(t, old, startCluster(t, 1), "lock", "--ttl", "5s", "job", "sleep", "3")
	assert.Zero(t, code, out)
}

func TestHistoricNodesWorkWithTheNewCLI(t *testing.T) {
	old := buildRelease(t, release9)
	servers := startMixed(t, []string{old, old, old})
	useEveryCommand(t, binary, servers)
}

func TestHistoricUpgradeCanBeRolledBackUntilItIsFinalized(t *testing.T) {
	old := buildRelease(t, release8)
	servers := startMixed(t, []string{old, old, old})
	useEveryCommand(t, binary, servers)
	c := newCounter(t)
	c.startGoClients(servers)
	replace := func(next string, servers ...*server) {
		for _, s := range servers {
			s.restartWith(next)
			s.ready()
			c.awaitProgress()
		}
	}
	finalize := func(want int, text string) {
		code, out := cli(t, binary, servers, "finalize")
		assert.Equal(t, want, code, out)
		assert.Contains(t, out, text)
	}
	finalize(1, "upgrade all nodes first")
	replace(binary, servers[:2]...)
	finalize(1, "node3 has version 8")
	replace(binary, servers[2])
	useEveryCommand(t, binary, servers)
	replace(old, servers...)
	useEveryCommand(t, old, servers)

	replace(binary, servers...)
	testkit.Eventually(t, "status suggests it", func() bool {
		_, out := cli(t, binary, servers, "status")
		return strings.Contains(out, "dbdb finalize enables")
	})
	newest := fmt.Sprint(raft.MaxVersion())
	finalize(0, "The cluster version is "+newest+".")
	finalize(0, "The cluster version is "+newest+".")
	testkit.Eventually(t, "the running clients use idempotency keys", func() bool {
		resp, err := c.goClients[0].Do(t.Context(), dbdb.Request{Method: "PUT", Path: "/v1/kv/x"})
		require.NoError(t, err)
		return resp.Header.Get("Dbdb-Idempotency") == "stored"
	})
	last := servers[2]
	last.restartWith(old)
	testkit.Eventually(t, "the old release is rejected", func() bool { return last.logged("node3 runs version 8, and this cluster needs version " + newest) })
	c.awaitProgress()
	c.finish(servers[0])
}
