package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// refuseForeignHost protects against DNS rebinding: a web page lets its own host name point
// to 127.0.0.1, and then reads from a node on this machine. For the browser that is the same
// origin, but the Host header has the page's name.
//
// Programs may use any name, such as a load balancer's, unless only this machine can reach the
// node. Names without a dot, such as those of Compose, do not exist on the internet.
func (s *Server) refuseForeignHost(r *http.Request) error {
	if !isBrowser(r.Header) && !s.onLoopback.Load() {
		return nil
	}
	host := bareHost(r.Host)
	_, err := netip.ParseAddr(host)
	if isIP := err == nil; isIP || !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") || s.isOurs(host) {
		return nil
	}
	return api.ForeignHost.Because("%q is not an allowed hostname: use localhost, an IP address, or start all nodes with --page-host %s", cluster.Shorten(host), cluster.Shorten(host))
}

// pageHint is for the operator of a proxy: over plain HTTP, only the names tell his page from another site.
func pageHint(origin string) string {
	_, host, ok := strings.Cut(origin, "://")
	if !ok {
		return ""
	}
	return fmt.Sprintf(". If this cluster's web UI is at %s, start all nodes with --page-host %s", cluster.Shorten(origin), cluster.Shorten(host))
}

// isBrowser reports whether a browser may have sent a request. When a page reads from its own
// origin over plain HTTP, there is neither an Origin nor a Sec-Fetch-Site. But browsers send an
// Accept-Language with every request, which a page can change and not remove.
func isBrowser(h http.Header) bool {
	_, hasLanguage := h["Accept-Language"]
	if h.Get("Sec-Fetch-Mode") != "" && h.Get("Sec-Fetch-Site") == "" {
		hasLanguage = false // fetch of Node.js: browsers send both or none, and pages cannot set them
	}
	return hasLanguage || h.Get("Origin") != "" || strings.HasPrefix(h.Get("User-Agent"), "Mozilla")
}

// isOurs reports whether host is a name of a member or of this node.
func (s *Server) isOurs(host string) bool {
	return slices.Contains(s.hosts, host) || slices.ContainsFunc(s.backend.Info().Configuration.Members, func(m raft.Member) bool {
		return bareHost(m.HTTPAddr) == host || bareHost(m.RaftAddr) == host
	})
}

// bareHost removes the port, the brackets of IPv6 and the final dot, and ignores case.
func bareHost(hostport string) string {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = strings.Trim(hostport, "[]")
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// onLoopback reports whether only this machine can reach a listener.
func onLoopback(ln net.Listener) bool {
	addr, ok := ln.Addr().(*net.TCPAddr)
	return ok && addr.IP.IsLoopback()
}
