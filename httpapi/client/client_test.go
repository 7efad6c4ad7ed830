package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEntriesSurviveARoundTrip(t *testing.T) {
	c := dial(t, newNode(t))
	for key, value := range map[string]string{"a/../b": "", "%2F ?&#": "\xff\x00", "☃\n": `<"\`} {
		r, err := c.Txn(t.Context(), client.Set(key, value).WithTTL(time.Hour))
		require.NoError(t, err)
		assert.Equal(t, client.Entry{Key: key, Value: value, Index: r.Index, TTL: time.Hour}, get(t, c, key))
		_, err = c.Get(t.Context(), key[:len(key)-1])
		assert.ErrorIs(t, err, client.ErrNotFound, "only a prefix of a key")
		_, err = c.Delete(t.Context(), key)
		require.NoError(t, err)
		_, err = c.Get(t.Context(), key)
		assert.ErrorIs(t, err, client.ErrNotFound)
	}
}

func TestFailedPreconditionNamesItsKeyAndAppliesNothing(t *testing.T) {
	c := dial(t, newNode(t))
	index := set(t, c, "b", "1")
	_, err := c.Txn(t.Context(), client.Set("a", "1"), client.Check("b", 0))
	require.ErrorIs(t, err, client.ErrConditionFailed)
	e, _ := errors.AsType[*client.Error](err)
	assert.Equal(t, "b", e.Key)
	assert.Equal(t, index, e.Index)
	_, err = c.Get(t.Context(), "a")
	assert.ErrorIs(t, err, client.ErrNotFound)
}

func TestInvalidTransactionsAreRejected(t *testing.T) {
	c := dial(t, newNode(t))
	for want, ops := range map[string][]client.Op{
		"at least one operation": nil,
		"missing or empty":       {{}},
		"not valid UTF-8":        {client.Set("\xff", "")},
		"not whole seconds":      {client.Set("x", "").WithTTL(30)},
		"ttl":                    {client.Delete("x").WithTTL(time.Second)},
		"appears twice":          {client.Set("x", ""), client.Delete("x")},
		"larger than":            {client.Set("x", strings.Repeat("v", 1<<20+1))},
	} {
		_, err := c.Txn(t.Context(), ops...)
		assert.ErrorIs(t, err, client.ErrRejected, want)
		assert.ErrorContains(t, err, want)
	}
	all, err := c.List(t.Context(), "")
	require.NoError(t, err)
	assert.Empty(t, all)
}

func TestListOfSeveralPagesIsReadAtOneIndex(t *testing.T) {
	node := newNode(t)
	direct, large := dial(t, node), strings.Repeat("v", 700<<10)
	set(t, direct, "b", large)
	set(t, direct, "c", large)
	var scans atomic.Int64
	c := dial(t, proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		n := fmt.Sprint(scans.Add(1))
		_, err := direct.Txn(t.Context(), client.Set("a", n), client.Set("d", n))
		assert.NoError(t, err)
		node.ServeHTTP(w, r)
	}))
	all, err := c.List(t.Context(), "")
	require.NoError(t, err)
	require.Len(t, all, 4)
	assert.Equal(t, all[0].Value, all[3].Value)
}

func TestInvalidConfigurations(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	for want, cfg := range map[string]client.Config{
		`"": use host:port`:    {Endpoints: []string{""}},
		`"node1": use host`:    {Endpoints: []string{"node1"}},
		`"a:1,b:2": use host`:  {Endpoints: []string{"a:1,b:2"}},
		`"a:1/path": use host`: {Endpoints: []string{"a:1/path"}},
		`"ftp://a:1": use`:     {Endpoints: []string{"ftp://a:1"}},
		"cannot mix":           {Endpoints: []string{"http://a:1"}, TLS: &tls.Config{}},
		"not both":             {Token: "a", TokenFile: file("b")},
		"no such file":         {TokenFile: "missing"},
		"has no token":         {TokenFile: file("# comment\n")},
		"several words":        {TokenFile: file("my token\n")},
		"save it as UTF-8":     {TokenFile: file("\xff\xfea\x00")},
	} {
		_, err := client.New(cfg)
		assert.ErrorContains(t, err, want)
	}
}

func TestHTTPS(t *testing.T) {
	s := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: newNode(t)}))
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	set(t, open(t, client.Config{Endpoints: []string{s.URL}, FixedEndpoints: true, TLS: &tls.Config{RootCAs: roots}}), "x", "1")
	_, err := dial(t, s.URL).Get(t.Context(), "x")
	assert.ErrorContains(t, err, "certificate")
}

func TestTokenFileIsReadAgain(t *testing.T) {
	var sent atomic.Pointer[string]
	addr := proxy(t, newNode(t), func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		sent.Store(new(r.Header.Get("Authorization")))
		node.ServeHTTP(w, r)
	})
	path := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(path, []byte("\ufeff# shop\r\nold # first\r\nother\r\n"), 0o600))
	c := open(t, client.Config{Endpoints: []string{addr}, FixedEndpoints: true, TokenFile: path})
	for _, step := range [][2]string{{"", "old"}, {"new", "new"}} { // an editor first empties the file
		require.NoError(t, os.WriteFile(path, []byte(step[0]), 0o600))
		time.Sleep(time.Second)
		set(t, c, "x", "1")
		assert.Equal(t, "Bearer "+step[1], *sent.Load())
	}
}

func TestClientFindsTheOtherMembers(t *testing.T) {
	t.Parallel()
	cluster := dbdbtest.New(t, 3)
	c := open(t, client.Config{Endpoints: []string{cluster.Nodes[0].Addr}})
	set(t, c, "x", "1")
	cluster.Nodes[0].Stop()
	eventually(t, "discovery", func() bool { return len(c.Endpoints()) == 3 })
	set(t, c, "x", "2")
}

// Through a tunnel, members advertise localhost addresses, at which a cluster of the user's own may run.
func TestDiscoveryIgnoresOtherClustersAndUnreachableAddresses(t *testing.T) {
	ours, foreign, down := newNode(t), dbdbtest.New(t, 1).Nodes[0].Addr, dbdbtest.NewUnstarted(t, 1).Nodes[0].Addr
	tunnel := proxy(t, ours, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		members := httptest.NewRecorder()
		node.ServeHTTP(members, r)
		fmt.Fprint(w, strings.Replace(members.Body.String(), `"members":[`, fmt.Sprintf(`"members":[{"httpAddr":%q},{"httpAddr":%q},`, foreign, down), 1))
	})
	c := open(t, client.Config{Endpoints: []string{tunnel}})
	eventually(t, "discovery", func() bool { return len(c.Endpoints()) > 1 })
	assert.Equal(t, []string{tunnel, ours}, c.Endpoints())
}

// redirectDial returns a dialer that connects to another address in place of this one, once it is told which.
func redirectDial(addr string, instead *atomic.Pointer[string]) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		if other := instead.Load(); to == addr && other != nil {
			to = *other
		}
		return new(net.Dialer).DialContext(ctx, "tcp", to)
	}
}

func TestDiscoveredAddressThatAnotherClusterTakesOverIsSkipped(t *testing.T) {
	t.Parallel()
	ours, foreign := dbdbtest.New(t, 1).Nodes[0], dbdbtest.New(t, 1).Nodes[0].Addr
	set(t, dial(t, foreign), "x", "foreign")
	var takenOver atomic.Pointer[string]
	tunnel := proxy(t, ours.Addr, pass)
	c := open(t, client.Config{Endpoints: []string{tunnel}, Dial: redirectDial(ours.Addr, &takenOver), RetryTimeout: 300 * time.Millisecond})
	eventually(t, "discovery", func() bool { return len(c.Endpoints()) == 2 })
	takenOver.Store(&foreign)
	ours.Stop()
	_, err := c.Get(t.Context(), "x")
	assert.ErrorIs(t, err, client.ErrUnavailable)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	for batch := range c.Watch(ctx, "") {
		assert.Empty(t, batch.Events)
	}
}

// After a recovery, a former member may come back with the old cluster ID, and without a quorum.
func TestDiscoveryFollowsTheClusterThatServes(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	former, current := dbdbtest.New(t, 2).Nodes, dbdbtest.New(t, 2).Nodes
	former[1].Stop()
	c := open(t, client.Config{Endpoints: []string{former[0].Addr, current[0].Addr}})
	set(t, c, "x", "1")
	eventually(t, "discovery", func() bool { return slices.Contains(c.Endpoints(), current[1].Addr) })
}

func TestCloseEndsEverything(t *testing.T) {
	c := dial(t, newNode(t))
	lease, err := c.Lock(t.Context(), "x", client.LockOptions{})
	require.NoError(t, err)
	for _, err = range c.Watch(t.Context(), "") {
		c.Close()
	}
	assert.ErrorIs(t, err, client.ErrClosed)
	<-lease.Context().Done()
	_, err = c.Set(t.Context(), "x", "1")
	assert.ErrorIs(t, err, client.ErrClosed)
	assert.NotErrorIs(t, err, client.ErrOutcomeUnknown)
}

func TestClientNeedsOnlyTheStandardLibrary(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Equal(t, "dbdb/httpapi/client\n", string(out))
}
