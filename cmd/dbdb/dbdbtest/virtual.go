package dbdbtest

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft/wal"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/fsync"
)

// virtualNetwork is an in-memory network. Each node has its own host, and the test's clients run on testHost.
type virtualNetwork struct {
	network *simnet.Network
	test    *simnet.Process

	mu    sync.Mutex
	hosts int
	ports int
}

var testHost = simnet.Host(254)

// virtualNetworks has the network of each test, so that several clusters of one test reach each other.
var virtualNetworks sync.Map

func newVirtualNetwork(t testing.TB) *virtualNetwork {
	t.Helper()
	if v, exists := virtualNetworks.Load(t); exists {
		return v.(*virtualNetwork)
	}
	if !inBubble() {
		t.Fatal("dbdbtest: virtual time needs a bubble: wrap the test's body in synctest.Test(t, func(t *testing.T) { … })")
	}
	v := &virtualNetwork{network: testkit.NewNetwork(t)}
	v.test = v.network.Start(testHost)
	virtualNetworks.Store(t, v)
	t.Cleanup(func() { virtualNetworks.Delete(t) })
	return v
}

// inBubble reports whether the caller runs inside synctest.Test. Anywhere else, synctest.Wait panics.
func inBubble() (inside bool) {
	defer func() { inside = recover() == nil }()
	synctest.Wait()
	return true
}

func (v *virtualNetwork) place(cfg *server.Config) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.hosts++
	host := simnet.Host(v.hosts)
	process := v.network.Start(host)
	cfg.Bind = host.String()
	cfg.HTTPPort, cfg.RaftPort = httpPort, raftPort
	cfg.Listen, cfg.Dial = process.Listen, process.Dial
	cfg.FS = fsync.Intercept(wal.OS{}, skipFsync)
}

func (v *virtualNetwork) listen() (net.Listener, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ports++
	return v.test.Listen(address(testHost.String(), 9000+v.ports))
}

func (v *virtualNetwork) dial(ctx context.Context, addr string) (net.Conn, error) {
	return v.test.Dial(ctx, addr)
}

// skipFsync omits an fsync, to make tests faster. No data is lost, because Node.Stop does not simulate a
// power failure.
func skipFsync(func() error) error { return nil }
