package httpapi

import (
	"net"
	"net/http"
	"testing"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
)

// rebound makes a request come from a page whose host name points to this node.
func rebound(host string) func(*http.Request) {
	return func(r *http.Request) {
		r.Host = host
		r.Header.Set("Origin", "http://"+host)
	}
}

func TestNamesOfTheClusterAndOfThisMachineAreAllowed(t *testing.T) {
	s, f := leaderServer(t, func(o *Options) { o.Hosts = []string{"DB1.example.com", "0.0.0.0"} })
	f.Change(func(i *cluster.Info) {
		i.Configuration.Members = []raft.Member{node1, {ID: node2.ID, Role: raft.Voter, RaftAddr: "db2.example.com:2222", HTTPAddr: "web2.example.com:8222"}}
	})
	hosts := []string{"localhost:8221", "node1.localhost:8221", "127.0.0.1:8221", "[::1]:8221", "[::1]", "10.0.0.7:8221", "node1:8221", "node2", "",
		"db1.example.com:8221", "db2.example.com", "web2.example.com:8222", "WEB2.example.com."}
	for _, host := range hosts {
		assert.Equal(t, 200, send(s, "POST", "/apply", setX, rebound(host)).Code, host)
	}
	assert.Equal(t, len(hosts), f.Applied())
}

// Programs may use the name of a load balancer. Over plain HTTP, a browser that reads from the
// origin of its page sends neither Origin nor Sec-Fetch-Site.
func TestOnlyBrowsersMustUseANameOfAPublicNode(t *testing.T) {
	for _, tc := range []struct {
		client  string
		headers http.Header
		status  int
	}{
		{"curl", http.Header{"User-Agent": {"curl/8.14.1"}, "Accept": {"*/*"}}, 200},
		{"Go", http.Header{"User-Agent": {"Go-http-client/1.1"}, "Accept-Encoding": {"gzip"}}, 200},
		{"Python", http.Header{"User-Agent": {"python-requests/2.32"}, "Accept": {"*/*"}, "Accept-Encoding": {"gzip, deflate"}, "Connection": {"keep-alive"}}, 200},
		{"Node.js", http.Header{"User-Agent": {"node"}, "Accept": {"*/*"}, "Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}}, 200},
		{"Chrome", http.Header{"User-Agent": {"Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0"}, "Accept-Language": {"en-US,en;q=0.9"}}, 403},
		{"page that changes what it can", http.Header{"User-Agent": {"curl/8.14.1"}, "Accept-Language": {""}}, 403},
		{"browser without a language", http.Header{"User-Agent": {"Mozilla/5.0 (X11; Linux x86_64) HeadlessChrome"}}, 403},
		{"page that sends only its origin", http.Header{"Origin": {"http://db.example.com"}}, 403},
		{"browser, over HTTPS", http.Header{"Accept-Language": {"en"}, "Sec-Fetch-Mode": {"cors"}, "Sec-Fetch-Site": {"same-origin"}}, 403},
	} {
		s, f := leaderServer(t)
		put(t, f, "x", "23")
		w := send(s, "GET", "/get?key=x", "", func(r *http.Request) { r.Host, r.Header = "db.example.com", tc.headers })
		assert.Equal(t, tc.status, w.Code, tc.client)
	}
}

// Over plain HTTP, a browser says only from which origin it writes. A proxy may send a Host of its own.
func TestPageBehindAProxyCanWrite(t *testing.T) {
	write := func(s *Server, host, origin string) int {
		return send(s, "POST", "/apply", setX, func(r *http.Request) {
			r.Host = host
			r.Header.Set("Origin", origin)
		}).Code
	}
	s, _ := leaderServer(t, func(o *Options) { o.PageHosts = []string{"KV.example.com", "kv.example.com:8080"} })
	for _, origin := range []string{"http://kv.example.com", "https://kv.example.com", "http://kv.example.com:8080"} {
		assert.Equal(t, 200, write(s, "dbdb", origin), origin)
		assert.Equal(t, 200, write(s, "kv.example.com", origin), origin)
	}
	for _, origin := range []string{"http://kv.example.com:3000", "http://evil.example", "http://kv.example.com.evil.example", "null"} {
		assert.Equal(t, 403, write(s, "dbdb", origin), origin)
	}
}

func TestOnLoopback(t *testing.T) {
	for addr, want := range map[string]bool{"127.0.0.1:0": true, "localhost:0": true, "0.0.0.0:0": false} {
		l, err := net.Listen("tcp", addr)
		if assert.NoError(t, err) {
			assert.Equal(t, want, onLoopback(l), addr)
			assert.NoError(t, l.Close())
		}
	}
}
