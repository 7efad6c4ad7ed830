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

// This file puts an HTTP proxy in front of a simulated node. With the proxy, a test can see what a client sends, or
// give the client errors that the node did not produce.

// StartProxy runs an HTTP proxy that listens at addr and forwards to nodeAddr, until stop is called. The function
// intercept sees each of the node's responses together with its request, and may change the response.
func (v *Virtual) StartProxy(addr, nodeAddr string, intercept func(*http.Response)) (stop func()) {
	host := netip.MustParseAddrPort(addr).Addr()
	process := v.network.Start(host) // The simulated process owns all the proxy's connections.
	listener, err := process.Listen(addr)
	testkit.Must(err)
	if v.credentials.TLS != nil {
		// The nodes' certificate is valid for every simulated host, so clients trust the proxy too.
		certificate, err := tls.LoadX509KeyPair(v.credentials.certFile, v.credentials.keyFile)
		testkit.Must(err)
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}})
	}

	transport := testkit.Transport(process.Dial)
	transport.TLSClientConfig = v.credentials.TLS
	server := &http.Server{
		Handler:  testkit.Proxy{URL: v.credentials.URL(nodeAddr), Transport: transport, Intercept: intercept},
		ErrorLog: log.New(io.Discard, "", 0), // Broken connections are normal under faults.
	}
	go server.Serve(listener) // Serve returns when the process is killed.
	return process.Kill
}

// ReplaceResponse overwrites the status and the body of a response that a proxy has intercepted. The node has already
// processed the request, but the client sees only the replacement.
func ReplaceResponse(resp *http.Response, status int, contentType, body string) {
	resp.Body.Close()
	resp.StatusCode = status
	resp.Header.Set("Content-Type", contentType)
	resp.Header.Del("Content-Length") // The header still has the length of the old body.
	resp.Body = io.NopCloser(strings.NewReader(body))
}
