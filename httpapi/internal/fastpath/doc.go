// Package fastpath serves simple HTTP requests with less CPU than net/http. For every request,
// net/http starts a goroutine, sets four deadlines, and allocates a Request, a header map and a
// context. The fast path avoids most of that work. It is only an optimization. BenchmarkServe in
// package httpapi compares the two paths.
//
// A request is simple if it is a GET or a POST of at most 8 KiB that has arrived completely, has no
// escapes in its path, and has only headers that this package knows (see parse). Every connection
// starts on the fast path. At its first request that is not simple, the connection is handed over to
// net/http permanently. net/http reads that request again from its first byte, so the two parsers
// cannot disagree about a request.
//
// A request can be simple although it has a token or arrives over HTTPS. dbdb leaves watches and waits
// for a lock to net/http (see Server.NeedsNetHTTP).
//
// Both paths call the same handler. On the fast path, the handler must allow for these differences:
//
//   - Request.Header contains only Server.PassedHeaders, and is reused for the next request.
//   - The request's context ends only with the connection. It does not end when the handler returns,
//     and a running handler does not notice that its client has disconnected.
//   - A response with a body must set Content-Type, because the type is not detected.
//   - A small response is buffered until the handler returns. No response can be flushed.
//
// # Reading order
//
//   - server.go: accepting connections.
//   - conn.go: the loop that serves one connection.
//   - request.go: deciding whether a request is simple, and parsing it.
//   - response.go: writing a response.
//   - handover.go: handing a connection over to net/http.
//   - shutdown.go: stopping without losing a request.
package fastpath
