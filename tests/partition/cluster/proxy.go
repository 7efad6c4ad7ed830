package cluster

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/netip"
	"strings"

	"dbdb/tests/testkit"
)

// StartProxy runs an HTTP proxy at an address, in front of a node. The function intercept sees each of the node's
// responses together with its request, and may change the response.
func (v *Virtual) StartProxy(addr, node string, intercept func(*http.Response)) (stop func()) {
	process := v.network.Start(netip.MustParseAddrPort(addr).Addr())
	listener, err := process.Listen(addr)
	testkit.Must(err)
	if v.secrets.TLS != nil {
		certificate, err := tls.LoadX509KeyPair(v.secrets.certFile, v.secrets.keyFile)
		testkit.Must(err)
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}})
	}
	transport := testkit.Transport(process.Dial)
	transport.TLSClientConfig = v.secrets.TLS
	proxy := testkit.Proxy{URL: v.secrets.URL(node), Transport: transport, Intercept: intercept}
	server := &http.Server{Handler: proxy, ErrorLog: log.New(io.Discard, "", 0)}
	go server.Serve(listener) // it returns when the process is killed
	return process.Kill
}

// ReplaceResponse turns a response into an error.
func ReplaceResponse(resp *http.Response, status int, contentType, body string) {
	resp.Body.Close()
	resp.StatusCode = status
	resp.Header.Set("Content-Type", contentType)
	resp.Header.Del("Content-Length")
	resp.Body = io.NopCloser(strings.NewReader(body))
}
