// Package e2e tests the dbdb binary end to end, with real processes, disks and sockets.
// It injects crashes, pauses and network partitions.
//
// The binary's timeouts run on the real clock, so most of these tests can fail on a starved machine. With -short,
// only the tests that tolerate a slow machine run: see needsFastMachine.
package e2e

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	binary   string
	buildDir string // holds the binaries that this process builds
)

// binaryVariable names a binary to test instead of building one, such as an installed package's.
const binaryVariable = "CLUSTER_TEST_BINARY"

// Tests that mostly wait run in parallel. Those that saturate the CPU, have a tight time bound or
// need a stable leader run alone.
func TestMain(m *testing.M) {
	// The default of one test per core would leave a small machine idle. -parallel overrides this.
	err := flag.Set("test.parallel", strconv.Itoa(max(4, runtime.GOMAXPROCS(0))))
	if err != nil {
		panic(err)
	}
	flag.Parse()
	if buildDir, err = os.MkdirTemp("", "dbdb"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(buildDir)
	if binary = os.Getenv(binaryVariable); binary == "" {
		binary = filepath.Join(buildDir, "dbdb")
		if err := buildBinary("../..", binary); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// buildBinary uses the flags of make build, so that all source trees share the build cache. Those flags compile
// the standard library a second time, so with -short it reuses the packages that go test has compiled.
func buildBinary(tree, output string) error {
	build := exec.Command("go", "build", "-buildvcs=false", "-o", output, "./cmd/dbdb")
	if !testing.Short() {
		build = exec.Command("go", "build", "-trimpath", "-o", output, "./cmd/dbdb")
		build.Env = append(build.Environ(), "CGO_ENABLED=0")
	}
	build.Dir, build.Stderr = tree, os.Stderr
	return build.Run()
}

// needsFastMachine skips a test with -short. A test needs a fast machine if an election, an expired lease or a
// request that times out would fail it. Most commands of the CLI give up after 5 s.
func needsFastMachine(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("depends on the machine's speed: make test-all runs it")
	}
}

// stretched returns a time limit for a server. With -short, the limit is so long that it only detects a hang.
func stretched(limit time.Duration) time.Duration {
	if testing.Short() {
		return 5 * time.Minute
	}
	return limit
}

// readSources tells the go command that the results depend on the binary's code. It caches
// them by the files that the tests read, and does not know what the compiler read.
var readSources = sync.OnceFunc(func() {
	for _, dir := range []string{"cmd", "httpapi", "kvstore", "raft", "rpc"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			panic(err)
		}
	}
})

// server is one dbdb process and the command line that starts it.
type server struct {
	t        testing.TB
	name     string
	host     string // localhost if empty
	httpPort int
	raftPort int
	dir      string
	args     []string
	via      []string // the command that runs the binary, if any
	binary   string   // another one than that of this version

	cmd    *exec.Cmd
	paused bool
	log    testkit.Buffer // stderr of all runs
	run    atomic.Pointer[run]
}

// run is a time in which a server must answer its clients: from when the process listens until
// the test begins to kill, stop or pause it. A client remembers the run that its connection
// belongs to.
type run struct {
	serving atomic.Bool
	broken  sync.Once // reports the first connection that broke
}

func freePorts(n int) (free []int) {
	for range n {
		port := ports.Free()
		// A parallel test's child process holds a copy of the socket that probed the port, until it calls exec.
		for accepts(net.JoinHostPort("localhost", strconv.Itoa(port))) {
			time.Sleep(time.Millisecond)
		}
		free = append(free, port)
	}
	return free
}

func accepts(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// newServer prepares nodeK.
func newServer(t testing.TB, k int, dir string, httpPort, raftPort int) *server {
	s := &server{t: t, name: fmt.Sprintf("node%d", k), dir: dir, httpPort: httpPort, raftPort: raftPort}
	s.run.Store(new(run))
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Logf("%s:\n%s", s.name, &s.log)
		}
	})
	return s
}

// flags are those beside the server's name and ports.
func (s *server) flags(flags ...string) {
	s.args = append([]string{"--node-id", s.name, "--raft-port", strconv.Itoa(s.raftPort), "--http-port", strconv.Itoa(s.httpPort)}, flags...)
}

// newCluster prepares servers with data in a directory of the test. The first starts a
// cluster, the others join it.
func newCluster(t testing.TB, n int) (servers []*server) {
	dir, ports := t.TempDir(), freePorts(2*n)
	for k := range n {
		s := newServer(t, k+1, dir, ports[2*k], ports[2*k+1])
		s.flags("--bootstrap")
		if k > 0 {
			s.flags("--join", servers[0].address())
		}
		servers = append(servers, s)
	}
	return servers
}

// startCluster returns n running voters. It skips the test with -short, because nearly all of its callers need a
// fast machine. A test that does not need one calls newCluster and startAll.
func startCluster(t testing.TB, n int) []*server {
	t.Helper()
	needsFastMachine(t)
	servers := newCluster(t, n)
	startAll(servers)
	return servers
}

// startAll starts servers and waits until all are voters: before that, the loss of one may
// leave no majority.
func startAll(servers []*server) {
	for _, s := range servers {
		s.start()
	}
	awaitVoters(servers)
}

func (s *server) address() string {
	return net.JoinHostPort(cmp.Or(s.host, "localhost"), strconv.Itoa(s.httpPort))
}

func (s *server) markUp() {
	r := new(run)
	r.serving.Store(true)
	s.run.Store(r)
}

func (s *server) markDown() { s.run.Load().serving.Store(false) }

func (s *server) isUp() bool { return s.run.Load().serving.Load() }

func (s *server) logged(text string) bool { return strings.Contains(s.log.String(), text) }

func (s *server) launch() {
	s.t.Helper()
	readSources()
	line := slices.Concat(s.via, []string{cmp.Or(s.binary, binary)}, s.args)
	s.cmd = exec.Command(line[0], line[1:]...)
	s.cmd.Dir, s.cmd.Stderr = s.dir, &s.log
	require.NoError(s.t, s.cmd.Start())
}

// start runs the command line, the same each time, and returns when the server listens.
func (s *server) start() {
	s.t.Helper()
	s.launch()
	testkit.Eventually(s.t, s.name+" listens", func() bool { return accepts(s.address()) })
	s.markUp()
}

// fails runs a command line that must end by itself, with this exit code and last line.
func (s *server) fails(code int, last string) {
	s.t.Helper()
	s.launch()
	_ = s.cmd.Wait()
	require.Equal(s.t, code, s.cmd.ProcessState.ExitCode())
	require.True(s.t, strings.HasSuffix(s.log.String(), "\n"+last+"\n"), "not %q", last)
}

// kill is kill -9. The process must still be there: one that is gone ended by itself.
func (s *server) kill() {
	if s.cmd == nil || s.cmd.Process == nil || s.cmd.ProcessState != nil {
		return
	}
	s.markDown()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
	if status := s.cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
		s.t.Errorf("%s ended by itself: %v", s.name, s.cmd.ProcessState)
	}
}

// stop asks the process to end. One that does not end prints where it hangs.
func (s *server) stop() {
	s.t.Helper()
	s.markDown()
	require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGTERM))
	hangs := time.AfterFunc(stretched(30*time.Second), func() { _ = s.cmd.Process.Signal(syscall.SIGABRT) })
	defer hangs.Stop()
	_ = s.cmd.Wait()
	require.Zero(s.t, s.cmd.ProcessState.ExitCode(), "exit code of %s after SIGTERM", s.name)
}

// pause stops the process until resume. It waits for the stop, because the kernel gives the signal to one
// thread, and the other threads keep serving until that thread is scheduled.
func (s *server) pause() {
	s.markDown()
	require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	_, err := syscall.Wait4(s.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
	require.NoError(s.t, err)
	require.False(s.t, status.Exited() || status.Signaled(), "%s ended by itself", s.name)
	s.paused = true
}

// resume makes the server serve again, whatever happened to it.
func (s *server) resume() {
	switch {
	case s.cmd.ProcessState != nil:
		s.start()
	case s.paused:
		require.NoError(s.t, s.cmd.Process.Signal(syscall.SIGCONT))
		s.markUp()
	}
	s.paused = false
}

// status is what /v1/status answers.
type status struct {
	State  string
	Leader string
	Term   uint64

	AppliedIndex, LastIndex, SnapshotIndex, RemovedAt uint64

	CatchingUp struct{ Detail string }
	Members    []member
}

type member struct {
	Name, Role string
	MatchIndex uint64 // only the leader knows it
}

// status asks the server; one that is down has none.
func (s *server) status() (st status) {
	if code, body := s.call("GET", "/v1/status", ""); code == 200 {
		assert.NoError(s.t, json.Unmarshal([]byte(body), &st), body)
	}
	return st
}

// ready waits until the server is ready.
func (s *server) ready() {
	s.t.Helper()
	testkit.Eventually(s.t, s.name+" is ready", func() bool {
		code, _ := s.call("GET", "/readyz", "")
		return code == 200
	})
}

// awaitVoters waits until these servers are ready, and voters, and there are no other ones.
func awaitVoters(servers []*server) {
	for _, s := range servers {
		s.ready()
		testkit.Eventually(s.t, fmt.Sprintf("%s sees %d voters", s.name, len(servers)), func() bool {
			members := s.status().Members
			return len(members) == len(servers) && !slices.ContainsFunc(members, func(m member) bool { return m.Role != "voter" })
		})
	}
}

// leaderOf waits until one of the servers leads. Of two that believe it, the one with the
// later term does.
func leaderOf(t testing.TB, servers []*server) (leader *server) {
	t.Helper()
	testkit.Eventually(t, "a server leads", func() bool {
		term := uint64(0)
		for _, s := range servers {
			if !s.isUp() {
				continue
			}
			if st := s.status(); st.State == "leader" && st.Term > term {
				leader, term = s, st.Term
			}
		}
		return leader != nil
	})
	return leader
}

// without returns the servers but for one.
func without(servers []*server, gone ...*server) []*server {
	return slices.DeleteFunc(slices.Clone(servers), func(s *server) bool { return slices.Contains(gone, s) })
}

func needsProgram(t *testing.T, name string) {
	if _, err := exec.LookPath(name); err != nil {
		t.Skip(err)
	}
}
