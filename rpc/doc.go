// Package rpc carries Raft's calls between servers: it is the Transport of package
// replica, on Go's net/rpc over TCP. Client makes calls; Server receives them and gives them
// to a Handler, which package node implements.
//
// net/rpc matches replies to calls and dispatches requests. This package adds:
//
//   - a codec for untrusted input, which gob is not designed for;
//   - deadlines, as a net/rpc call waits indefinitely;
//   - reconnection, as an rpc.Client does not recover from a broken connection;
//   - order, as rpc.Server's ServeCodec starts a goroutine for each request.
//
// Reading order: wire.go (encoding), frame.go (framing), hello.go
// (handshake), key.go (TLS), codec.go (net/rpc adapters); then the server
// side: server.go, serverconn.go and handle.go; then the client side: client.go, peer.go and
// connection.go. On both sides: flow.go (flow control).
//
// # Connections
//
// A server dials each of the others, and sends its requests over connections that it
// dialled. There are up to three to each: for calls, for the chunks of snapshots, and for the
// requests of clients. So neither a chunk that takes seconds nor many writes delay a heartbeat.
// Each is dialled when it is needed, and again, with a back-off, after it broke. The one for
// requests, which nodes always need, also opens the one for calls, so that an election finds it open.
//
// Requests on a connection are read, decoded and dispatched sequentially, so
// pipelined AppendEntries reach the handler in their order. The replies may come later and
// in any order. Every call ends by its deadline, whatever the other server does. Bytes are
// not trusted: everything has a bound and a checksum, and is validated.
//
// # Caveats
//
//   - Without a Key there is no authentication and no encryption: a program that can reach the
//     port and knows the cluster ID and a server's ID can depose leaders. Bind the port to a
//     network that you trust.
//   - The order of calls holds within one connection: a call made after a reconnect may
//     overtake one that the old connection had already delivered. Raft allows that.
//   - Once a frame starts to arrive, each 64 KiB must follow within 5 s, which is
//     105 kbit/s.
package rpc
