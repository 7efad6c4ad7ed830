package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"dbdb/raft"
)

// A connection opens with a hello from the client and an answer from the server.
// Both have the same envelope, which every later version must keep, so that a server
// can tell a client of another version why it refuses:
//
//	magic   9 bytes: "dbdb-raft"
//	version 1 byte
//	length  2 bytes, big endian: of the payload
//	payload
//	crc     4 bytes: CRC32C of all before it
//
// The client's payload: cluster ID, from, to, the kind of connection, whether it leads, its
// address. The server's: 0 for welcome or 1 for refused, its cluster ID, its NodeID, the
// reason.
//
// The version stands for everything behind the hello, too: the messages, and the commands in them.
//
// A client begins with the newest version that it knows, as the other server may have been replaced. If
// that one answers in an older version, the client says hello again in that. So a connection speaks the
// older version of its two ends, unless the cluster has left that behind: see raft.RaiseVersion.
const (
	helloMagic       = "dbdb-raft"
	helloHeaderBytes = len(helloMagic) + 1 + 2
	maxHelloBytes    = 1024
	maxReasonBytes   = 512

	// MaxClusterBytes bounds a cluster ID.
	MaxClusterBytes = 64

	// helloTimeout bounds the time from a connection's start to the end of its
	// hello: a client that sends one byte a second must not keep it open.
	helloTimeout = 5 * time.Second
)

var newestVersion = byte(raft.MaxVersion())

// connKind is what a connection is for. Chunks of snapshots and requests of clients have
// connections of their own: on the one of the heartbeats, they would delay them, and a slow
// transfer would cause one election after the other (hashicorp/raft#541). A server counts the
// kinds apart.
type connKind uint64

const (
	forCalls connKind = iota
	forSnapshots
	forRequests
)

func (k connKind) String() string { return [...]string{"calls", "snapshots", "requests"}[k] }

// Identity says who speaks: one server of one cluster. Both ends of a connection
// check it, so a server that was wiped, or belongs to another cluster but took over
// an address, is not mistaken for a member.
type Identity struct {
	Cluster string // the cluster ID: the same on all members, 1 to MaxClusterBytes bytes
	Self    raft.NodeID
}

// RefusedError says that the server at a member's address does not talk to us.
type RefusedError struct {
	Reason string // a sentence for the operator, in the server's words
}

func (e *RefusedError) Error() string { return "connection refused: " + e.Reason }

// hello is what a client introduces itself with.
type hello struct {
	cluster  string
	from, to raft.NodeID
	kind     connKind
	leads    bool   // from is the leader of its cluster
	addr     string // where other servers reach from, or ""
}

// welcome is what a server answers; a reason means that it refuses.
type welcome struct {
	cluster string
	self    raft.NodeID
	reason  string
}

func (h hello) encode(version byte) []byte { return appendHello(encode(nil, h), version) }

func (w welcome) encode(version byte) []byte {
	w.reason = w.reason[:min(len(w.reason), maxReasonBytes)]
	return appendHello(encode(nil, w), version)
}

// Validate checks what a caller says of itself.
func (h hello) Validate() error {
	switch {
	case h.kind > forRequests:
		return malformed("connection of kind %d", uint64(h.kind))
	case h.cluster == "" || h.from == "" || h.to == "" || len(h.cluster) > MaxClusterBytes || len(h.addr) > raft.MaxAddrBytes:
		return malformed("hello")
	}
	return nil
}

// Validate checks the lengths of an answer.
func (w welcome) Validate() error {
	if len(w.cluster) > MaxClusterBytes || len(w.reason) > maxReasonBytes {
		return malformed("handshake response")
	}
	return nil
}

func appendHello(payload []byte, version byte) []byte {
	buf := append([]byte(helloMagic), version)
	buf = binary.BigEndian.AppendUint16(buf, uint16(len(payload)))
	buf = append(buf, payload...)
	return binary.BigEndian.AppendUint32(buf, crc32.Checksum(buf, castagnoli))
}

// readHello reads a hello or its answer. The first byte that differs from the magic
// is an error at once: an HTTP or TLS client on this port need not wait.
func readHello(in *bufio.Reader) (version byte, payload []byte, err error) {
	var header []byte
	for i := range helloHeaderBytes {
		header, err = in.Peek(i + 1)
		switch {
		case err != nil && i > 0:
			return 0, nil, midway(err)
		case err != nil:
			return 0, nil, err
		case header[0] == 0x16: // the first byte of TLS
			return 0, nil, malformed("the caller has a cluster key, and this server has none: start it with --cluster-key")
		case i < len(helloMagic) && header[i] != helloMagic[i]:
			return 0, nil, malformed("not the start of a handshake: %q", header)
		}
	}
	length := int(binary.BigEndian.Uint16(header[len(helloMagic)+1:]))
	if length > maxHelloBytes {
		return 0, nil, malformed("handshake of %d bytes", length)
	}
	buf := make([]byte, helloHeaderBytes+length+crcBytes)
	if _, err := io.ReadFull(in, buf); err != nil {
		return 0, nil, midway(err)
	}
	end := len(buf) - crcBytes
	if crc32.Checksum(buf[:end], castagnoli) != binary.BigEndian.Uint32(buf[end:]) {
		return 0, nil, malformed("handshake checksum mismatch")
	}
	return buf[len(helloMagic)], buf[helloHeaderBytes:end], nil
}

// receiveHello is the server's half of the exchange. It returns the caller's hello, and with
// it a *RefusedError if it refused the caller. It answers in the caller's version if it knows that.
func receiveHello(conn io.Writer, in *bufio.Reader, me Identity, ofCluster byte) (hello, byte, error) {
	version, payload, err := readHello(in)
	if err != nil {
		return hello{}, 0, err
	}
	h, reason := hello{}, ""
	if version < raft.OldestVersion || version > newestVersion {
		reason = otherVersion(me.Self, version)
	} else if h, err = decode[hello](payload); err != nil {
		return hello{}, 0, err
	} else if reason = me.objection(h); reason == "" {
		reason = tooOld(h.from, version, ofCluster)
	}
	answer := welcome{me.Cluster, me.Self, reason}.encode(min(max(version, raft.OldestVersion), newestVersion))
	if _, err := conn.Write(answer); err != nil {
		return hello{}, 0, err
	}
	if version > newestVersion { // the caller falls back to our version
		return hello{}, 0, io.EOF
	}
	if reason != "" {
		return h, 0, &RefusedError{reason}
	}
	return h, version, nil
}

// otherVersion is the reason to have nothing to do with another version.
func otherVersion(self raft.NodeID, version byte) string {
	return fmt.Sprintf("unknown format version %d: %s speaks version %d; run the same dbdb on all servers", version, self.Name(), newestVersion)
}

// versionOf returns the version of a cluster.
func versionOf(cluster func() uint64) byte {
	if cluster == nil {
		return raft.OldestVersion
	}
	return byte(max(cluster(), raft.OldestVersion))
}

// tooOld is the reason to have nothing to do with a server whose version the cluster has left behind.
func tooOld(other raft.NodeID, version, ofCluster byte) string {
	if version >= ofCluster {
		return ""
	}
	return fmt.Sprintf("%s runs version %d, and this cluster needs version %d: upgrade it to the release that the other nodes run", other.Name(), version, ofCluster)
}

// objection is the reason to refuse a caller, or "" if there is none. Membership is
// none: a joiner has no configuration yet, and votes and entries must cross
// configurations (thesis §4.1).
func (me Identity) objection(h hello) string {
	switch {
	case h.cluster != me.Cluster && h.to == me.Self: // only dbdb recover moves a server
		theirs, ours := abbreviate(h.cluster, me.Cluster)
		return fmt.Sprintf("two clusters: %s left %s when it was recovered, and is in %s now. Keep one of them; stop the servers of the other, and empty their data directories",
			me.Self.Name(), theirs, ours)
	case h.cluster != me.Cluster:
		theirs, ours := abbreviate(h.cluster, me.Cluster)
		return fmt.Sprintf("cluster ID mismatch: %s belongs to %s, and %s to %s", h.from.Name(), theirs, me.Self.Name(), ours)
	case h.from == me.Self:
		return fmt.Sprintf("duplicate ID: the caller claims to be %s, which is this server", me.Self)
	case h.to != me.Self:
		return fmt.Sprintf("wrong destination: %s expected %s, this server is %s", h.from.Name(), h.to, me.Self)
	}
	return ""
}

// isRivalOf reports whether the caller's cluster has a member with this server's name and
// other data.
func (me Identity) isRivalOf(h hello) bool {
	return h.cluster != me.Cluster && h.to.Name() == me.Self.Name() && h.to != me.Self
}

// abbreviate shortens two different IDs for a log line, unless that makes them equal.
func abbreviate(a, b string) (string, string) {
	const keep = 4
	if len(a) <= keep || len(b) <= keep || strings.HasPrefix(b, a[:keep]) {
		return a, b
	}
	return a[:keep] + "…", b[:keep] + "…"
}

// errNoWelcome is the error of a caller with a key if the other node has none, and the reverse.
var errNoWelcome = errors.New("the other node closed the connection during the handshake: do both have the same --cluster-key?")

// sendHello is the client's half of the exchange.
func sendHello(conn io.Writer, in *bufio.Reader, h hello, version byte) error {
	_, err := conn.Write(h.encode(version))
	switch {
	case errors.Is(err, io.EOF): // in the handshake of the cluster key
		return errNoWelcome
	case err != nil:
		return err
	}
	return awaitWelcome(in, h, version)
}

// olderError is the answer of a server that knows only an older version.
type olderError byte

// errLeftBehind ends a connection that is older than the version of the cluster.
var errLeftBehind = errors.New("the cluster has a newer version now")

func (v olderError) Error() string { return fmt.Sprintf("the other server speaks version %d", byte(v)) }

// awaitWelcome reads and judges the answer to a hello of a version.
func awaitWelcome(in *bufio.Reader, h hello, asked byte) error {
	version, payload, err := readHello(in)
	if errors.Is(err, io.EOF) {
		return errNoWelcome
	}
	if err != nil {
		return fmt.Errorf("no handshake response: %w", err)
	}
	if version >= raft.OldestVersion && version < asked {
		return olderError(version)
	}
	if version != asked {
		return &RefusedError{otherVersion(h.from, version)}
	}
	w, err := decode[welcome](payload)
	switch {
	case err != nil:
		return err
	case w.reason != "":
		return &RefusedError{w.reason}
	case w.cluster != h.cluster || w.self != h.to:
		return &RefusedError{fmt.Sprintf("handshake accepted by %s, which has an unexpected cluster or node ID", w.self)}
	}
	return nil
}

// Meet is the exchange of a caller, who looks for a server, with the one that is found at that
// server's address; an error says why one of them refuses the other. It is for simulations, which
// have no connections.
func Meet(caller, found Identity, to raft.NodeID) error {
	var there, back bytes.Buffer
	h := hello{cluster: caller.Cluster, from: caller.Self, to: to}
	there.Write(h.encode(newestVersion))
	_, _, refusal := receiveHello(&back, bufio.NewReader(&there), found, raft.OldestVersion)
	if err := awaitWelcome(bufio.NewReader(&back), h, newestVersion); err != nil {
		return err
	}
	return refusal
}
