package partition

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/netip"
	"strings"

	"dbdb/tests/testkit"
)

// startProxy runs an HTTP proxy at an address, in front of a node. The function intercept sees each of the node's
// responses together with its request, and may change the response.
func (v *virtual) startProxy(addr, node string, intercept func(*http.Response)) (stop func()) {
	process := v.network.Start(netip.MustParseAddrPort(addr).Addr())
	listener, err := process.Listen(addr)
	check(err)
	if v.secrets.tls != nil {
		certificate, err := tls.LoadX509KeyPair(v.secrets.certFile, v.secrets.keyFile)
		check(err)
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}})
	}
	transport := testkit.Transport(process.Dial)
	transport.TLSClientConfig = v.secrets.tls
	proxy := testkit.Proxy{URL: v.secrets.url(node), Transport: transport, Intercept: intercept}
	server := &http.Server{Handler: proxy, ErrorLog: log.New(io.Discard, "", 0)}
	go server.Serve(listener) // it returns when the process is killed
	return process.Kill
}

// replaceResponse turns a response into an error.
func replaceResponse(resp *http.Response, status int, contentType, body string) {
	resp.Body.Close()
	resp.StatusCode = status
	resp.Header.Set("Content-Type", contentType)
	resp.Header.Del("Content-Length")
	resp.Body = io.NopCloser(strings.NewReader(body))
}
