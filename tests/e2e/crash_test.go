package e2e

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var kills = flag.Int("kills", 6, "failover tests: how many nodes are killed or paused")

// The leader has the write in its log, and cannot know what becomes of it. It becomes
// committed, as a single follower cannot be elected without the leader's vote.
func TestWriteWithoutMajorityHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	leader := leaderOf(t, servers)
	followers := without(servers, leader)
	for _, s := range followers {
		s.kill()
	}
	status, answer := leader.call("POST", "/apply", `{"op":"set","key":"x","value":"23"}`)
	followers[0].start()
	leader.ready()
	_, value := leader.call("GET", "/get?key=x", "")
	if status == 503 { // the leader had stepped down already
		assert.Equal(t, "{\"data\":\"\"}\n", value, "the write was called not done: %s", answer)
		return
	}
	assert.Equal(t, 504, status, answer)
	assert.Contains(t, answer, "outcome_unknown")
	assert.Equal(t, "{\"data\":\"23\"}\n", value)
}

// A leader that wakes up does not know yet that another one was elected.
func TestPausedLeaderReturnsNoOldValue(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	for round := range 8 {
		old := leaderOf(t, servers)
		old.pause()
		testkit.Eventually(t, "another leader sets x", func() bool {
			status, _ := leaderOf(t, without(servers, old)).call("POST", "/apply", fmt.Sprintf(`{"op":"set","key":"x","value":"%d"}`, round))
			return status == 200
		})
		var reading sync.WaitGroup
		for range 8 {
			reading.Go(func() {
				status, answer := old.call("GET", "/get?key=x", "")
				assert.True(t, status != 200 || answer == fmt.Sprintf("{\"data\":\"%d\"}\n", round), answer)
			})
		}
		time.Sleep(20 * time.Millisecond) // the reads wait at the old leader
		old.resume()
		reading.Wait()
	}
}

func TestSecondSignalEndsProcessAtOnce(t *testing.T) {
	for signal, want := range map[syscall.Signal]int{syscall.SIGINT: 130, syscall.SIGTERM: 143} {
		s := startSingleNode(t)
		c, err := net.Dial("tcp", s.address())
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		// The first signal waits for this request, which does not end.
		_, err = c.Write([]byte("POST /apply HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n"))
		require.NoError(t, err)
		line, err := bufio.NewReader(c).ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "HTTP/1.1 100 Continue\r\n", line)
		begun := time.Now()
		require.NoError(t, s.cmd.Process.Signal(signal))
		testkit.Eventually(t, "it stops", func() bool { return s.logged(s.name + " stops") })
		require.NoError(t, s.cmd.Process.Signal(signal))
		_ = s.cmd.Wait()
		assert.Equal(t, want, s.cmd.ProcessState.ExitCode())
		assert.Less(t, time.Since(begun), 4*time.Second, "a request has 5 s to end")
	}
}

// journey is a cluster whose members change under load.
type journey struct {
	t       *testing.T
	members []*server
}

// A cluster grows from one member to five and shrinks back to one. Leaders are removed,
// and members lose their disks.
func TestMembersChangeUnderLoad(t *testing.T) {
	needsFastMachine(t)
	t.Parallel()
	servers := newCluster(t, 5)
	startAll(servers[:1])
	c := newCounter(t)
	c.startGoClients(servers)
	j := &journey{t, servers[:1]}
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"1 → 2", func() { j.join(servers[1]) }},
		{"2 → 3", func() { j.join(servers[2]) }},
		{"3 → 5, both at once", func() { j.join(servers[3], servers[4]) }},
		{"an address joins at which no server is", func() { j.joinNothing(c) }},
		{"a follower of 5 loses its disk", func() { j.loseDisk(j.follower()) }},
		{"5 → 4, the leader", func() { j.remove(leaderOf(t, j.members)) }},
		{"4 → 3", func() { j.remove(j.follower()) }},
		{"a follower of 3 loses its disk", func() { j.loseDisk(j.follower()) }},
		{"3 → 2, the leader", func() { j.remove(leaderOf(t, j.members)) }},
		{"2 → 1, the leader", func() { j.remove(leaderOf(t, j.members)) }},
	} {
		begun := time.Now()
		step.do()
		awaitVoters(j.members)
		t.Logf("%-40s took %v", step.name, time.Since(begun).Round(time.Millisecond))
		c.awaitProgress()
	}
	c.finish(j.members[0])
	assert.Zero(t, c.calls[unknown])
}

func (j *journey) join(servers ...*server) {
	for _, s := range servers {
		s.start()
	}
	j.members = append(j.members[:len(j.members):len(j.members)], servers...)
	awaitVoters(j.members)
}

func (j *journey) follower() *server {
	return without(j.members, leaderOf(j.t, j.members))[0]
}

// dropMember removes a member through one that may be itself.
func (j *journey) dropMember(name string, through *server) {
	j.t.Helper()
	shell(j.t, binary, "members", "remove", name, "--http", through.address())
}

// remove removes a member through itself, and stops its process.
func (j *journey) remove(gone *server) {
	j.dropMember(gone.name, gone)
	j.members = without(j.members, gone)
	testkit.Eventually(j.t, gone.name+" knows that it was removed", func() bool { return gone.status().RemovedAt > 0 })
	gone.stop()
}

// loseDisk deletes a member's directory. Under its old name it is refused until the member
// that it was is removed.
func (j *journey) loseDisk(s *server) {
	s.loseData()
	j.members = without(j.members, s)
	s.flags("--join", j.members[0].address())
	remedy := "dbdb members remove " + s.name + " --http " + j.members[0].address()
	s.fails(3, "dbdb: "+s.name+" is already a member with different data. "+
		"Did it run in another folder, or with another --data-dir? Then start it as before. Was its directory deleted? Run: "+remedy)
	j.dropMember(s.name, j.members[0])
	j.join(s)
}

// joinNothing adds a learner that never answers at its address, and must not disturb the others. Something
// listens there while it joins.
func (j *journey) joinNothing(c *counter) {
	if runtime.GOOS != "linux" {
		j.t.Log("skipping the unreachable learner: only Linux has more than one address on loopback")
		return
	}
	ports := freePorts(2)
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.99:%d", ports[1]))
	require.NoError(j.t, err)
	defer listener.Close()
	nothing := newServer(j.t, 9, j.members[0].dir, ports[0], ports[1])
	nothing.flags("--join", j.members[0].address(), "--advertise-host", "127.0.0.99")
	nothing.start()
	testkit.Eventually(j.t, "it is a learner", func() bool { return nothing.logged("joined") })
	nothing.kill()
	c.awaitProgress()
	require.NoError(j.t, listener.Close())
	c.awaitProgress()
	j.dropMember(nothing.name, j.members[0])
}
