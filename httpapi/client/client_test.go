package client_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the client's configuration, its basic calls, and its discovery of the cluster's members.
//
// In discovery, the client asks its nodes for the members at the start and every 10 s. It adds a member's address to
// its endpoints only after the node there has reported the same cluster.

func TestFailedPreconditionNamesItsKeyAndAppliesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		index := set(t, c, "b", "1")

		_, err := c.Txn(t.Context(), client.Set("a", "1"), client.Check("b", 0)) // Index 0 means that b must not exist.

		require.ErrorIs(t, err, client.ErrConditionFailed)
		e, _ := errors.AsType[*client.Error](err)
		assert.Equal(t, "b", e.Key)
		assert.Equal(t, index, e.Index)
		requireAbsent(t, c, "a")
	})
}

func TestInvalidTransactionsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		for want, ops := range map[string][]client.Op{
			"at least one operation": nil,
			"missing or empty":       {{}},
			"not valid UTF-8":        {client.Set("\xff", "")},
			"not whole seconds":      {client.Set("x", "").WithTTL(30 * time.Nanosecond)},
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
	})
}

func TestListOfSeveralPagesIsReadAtOneIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		direct := dial(node)
		large := strings.Repeat("v", 700<<10) // Two such values exceed a page of 1 MiB.
		set(t, direct, "b", large)
		set(t, direct, "c", large)
		// Before each scan, the proxy sets the first and the last key to the same new value.
		var scans atomic.Int64
		c := dial(proxy(t, node, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			n := fmt.Sprint(scans.Add(1))
			_, err := direct.Txn(t.Context(), client.Set("a", n), client.Set("d", n))
			assert.NoError(t, err)
			node.ServeHTTP(w, r)
		}))

		all, err := c.List(t.Context(), "")

		require.NoError(t, err)
		require.Len(t, all, 4)
		assert.Equal(t, all[0].Value, all[3].Value, "a and d were read at different indexes")
	})
}

func TestInvalidConfigurations(t *testing.T) {
	file := func(text string) string {
		return testkit.TempFile(t, "token", text)
	}
	for want, cfg := range map[string]client.Config{
		`"": use host:port`:    {Endpoints: []string{""}},
		`"node1": use host`:    {Endpoints: []string{"node1"}},
		`"a:1,b:2": use host`:  {Endpoints: []string{"a:1,b:2"}},
		`"a:1/path": use host`: {Endpoints: []string{"a:1/path"}},
		`"ftp://a:1": use`:     {Endpoints: []string{"ftp://a:1"}},
		"cannot mix":           {Endpoints: []string{"http://a:1"}, TLS: &tls.Config{}},
		"not both":             {Token: "a", TokenFile: file("b")},
		"invalid MaxCalls -1":  {MaxCalls: -1},
		"no such file":         {TokenFile: "missing"},
		"has no token":         {TokenFile: file("# comment\n")},
		"several words":        {TokenFile: file("my token\n")},
		"save it as UTF-8":     {TokenFile: file("\xff\xfea\x00")},
	} {
		_, err := client.New(cfg)

		assert.ErrorContains(t, err, want)
	}
}

func TestHTTPSNeedsATrustedCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newNode(t)
		s := &httptest.Server{Listener: node.cluster.Listen(), Config: &http.Server{Handler: forward(node)}}
		s.Config.ErrorLog = log.New(t.Output(), "", 0)
		s.StartTLS()
		defer s.Close()
		secure := endpoint{s.URL, node.cluster}
		trusting := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: s.Certificate().DNSNames[0]}
		trusting.RootCAs.AddCert(s.Certificate())

		trustingClient := open(client.Config{FixedEndpoints: true, TLS: trusting}, secure)
		untrusting := &tls.Config{ServerName: trusting.ServerName}
		untrustingClient := open(client.Config{FixedEndpoints: true, TLS: untrusting}, secure)

		_, trustingErr := trustingClient.Set(t.Context(), "x", "1")
		_, defaultErr := dial(secure).Get(t.Context(), "x")
		_, untrustingErr := untrustingClient.Get(t.Context(), "x")

		require.NoError(t, trustingErr)
		assert.ErrorContains(t, defaultErr, "certificate")
		assert.ErrorContains(t, untrustingErr, "certificate", "the right server name must not excuse an unknown CA")
	})
}

func TestTokenFileIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Pointer[string]
		recording := proxy(t, newNode(t), func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			sent.Store(new(r.Header.Get("Authorization")))
			node.ServeHTTP(w, r)
		})
		// The client must skip the byte order mark and the comments, and use the first token.
		path := testkit.TempFile(t, "token", "\ufeff# shop\r\nold # first\r\nother\r\n")
		c := open(client.Config{FixedEndpoints: true, TokenFile: path}, recording)

		for _, step := range []struct{ file, wantToken string }{
			{file: "", wantToken: "old"}, // An editor may empty the file before it writes the new token.
			{file: "new", wantToken: "new"},
		} {
			testkit.WriteFile(t, path, step.file)
			time.Sleep(time.Second) // The client reads the file at most once per second.
			set(t, c, "x", "1")

			assert.Equal(t, "Bearer "+step.wantToken, *sent.Load())
		}
	})
}

func TestClientFindsTheOtherMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		c := open(client.Config{}, endpointsOf(cluster)[0])
		set(t, c, "x", "1")

		cluster.Nodes[0].Stop()
		time.Sleep(latency)

		assert.ElementsMatch(t, cluster.Endpoints(), c.Endpoints())
		set(t, c, "x", "2")
	})
}

func TestDiscoveryKeepsAMemberThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const severalDiscoveries = time.Minute
		cluster := dbdbtest.NewVirtual(t, 3)
		c := open(client.Config{}, endpointsOf(cluster)[0])
		time.Sleep(time.Second)
		require.ElementsMatch(t, cluster.Endpoints(), c.Endpoints())

		cluster.Nodes[2].Stop()
		time.Sleep(severalDiscoveries)

		assert.Contains(t, c.Endpoints(), cluster.Nodes[2].Addr)
	})
}

// A client behind a tunnel may learn member addresses such as localhost:8222. On the client's machine, such an address
// may be dead, or belong to an unrelated cluster.
func TestDiscoveryIgnoresOtherClustersAndUnreachableAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, foreign, down := newNode(t), newNode(t), deadNode(t)
		tunnel := proxy(t, ours, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			members := httptest.NewRecorder()
			node.ServeHTTP(members, r)
			const listStart = `"members":[`
			extra := fmt.Sprintf(`{"httpAddr":%q},{"httpAddr":%q},`, foreign.addr, down.addr)
			fmt.Fprint(w, strings.Replace(members.Body.String(), listStart, listStart+extra, 1))
		})

		c := open(client.Config{}, tunnel)
		time.Sleep(latency)

		assert.Equal(t, []string{tunnel.addr, ours.addr}, c.Endpoints())
	})
}

// After a recovery, a former member may come back with the old cluster ID, and without a quorum.
func TestDiscoveryFollowsTheClusterThatServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former, current := dbdbtest.NewVirtual(t, 2), dbdbtest.NewVirtual(t, 2)
		former.Nodes[1].Stop()
		c := open(client.Config{}, endpointsOf(former)[0], endpointsOf(current)[0])

		set(t, c, "x", "1")
		time.Sleep(10 * time.Second) // the period of discovery

		assert.Contains(t, c.Endpoints(), current.Nodes[1].Addr)
	})
}

func TestCloseEndsEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		lease, err := c.Lock(t.Context(), "x", client.LockOptions{})
		require.NoError(t, err)

		// Close the client at the first batch. The watch then yields a last error, and ends the loop.
		for _, err = range c.Watch(t.Context(), "") {
			c.Close()
		}

		assert.ErrorIs(t, err, client.ErrClosed)
		<-lease.Context().Done()
		_, err = c.Set(t.Context(), "x", "1")
		assert.ErrorIs(t, err, client.ErrClosed)
		assert.NotErrorIs(t, err, client.ErrOutcomeUnknown)
	})
}

func TestClientNeedsOnlyTheStandardLibrary(t *testing.T) {
	const nonStandardPaths = "{{if not .Standard}}{{.ImportPath}}{{end}}"

	out, err := exec.Command("go", "list", "-deps", "-f", nonStandardPaths, ".").CombinedOutput()

	require.NoError(t, err, "%s", out)
	// The client shares only its helpers with the server.
	assert.ElementsMatch(t, []string{"dbdb/httpapi/client", "dbdb/kvstore/clockindex", "dbdb/kvstore/usertext", "dbdb/rpc/secretfile"}, strings.Fields(string(out)))
}

func TestErrorForAnEndpointOmitsItsPassword(t *testing.T) {
	_, err := client.New(client.Config{Endpoints: []string{"http://ada:hunter@localhost:8221"}})

	assert.ErrorContains(t, err, `invalid endpoint "…@localhost:8221"`)
	assert.NotContains(t, err.Error(), "hunter")
}

func TestTokenInPlaceOfItsFileIsNotRepeated(t *testing.T) {
	_, err := client.New(client.Config{TokenFile: "correct-horse-battery-staple"})

	assert.EqualError(t, err, "invalid TokenFile: no such file or directory")
}

func TestQueryOfAnEndpointIsNotRepeated(t *testing.T) {
	_, err := client.New(client.Config{Endpoints: []string{"http://localhost:8221/?token=hunter"}})

	assert.ErrorContains(t, err, `invalid endpoint "http://localhost:8221/?…"`)
}
