package rpc

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// BenchmarkAppendEntries makes calls over loopback TCP. A call without entries is a heartbeat.
//
// With many calls outstanding, frames share system calls. The metrics sends/call and answers/call count the
// writes of the client and of the server. They depend less on the machine's load than the times do.
func BenchmarkAppendEntries(b *testing.B) {
	for _, entries := range []int{0, 1, 64} {
		for _, outstanding := range []int{1, 4, 64} {
			b.Run(fmt.Sprintf("entries=%d/outstanding=%d", entries, outstanding), func(b *testing.B) {
				benchmarkCalls(b, requestWithSmallEntries(entries), outstanding)
			})
		}
	}
}

func benchmarkCalls(b *testing.B, args raft.AppendEntriesArgs, outstanding int) {
	var clientWrites, serverWrites, failedCalls atomic.Int64
	listener := countingListener{Listener: listenTCP(b), writes: &serverWrites}
	serve(b, newServer(stubHandler{}), listener)
	opts := realTimeOptions
	opts.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		return countingConn{Conn: conn, writes: &clientWrites}, err
	}
	client := newClient(b, listener.Addr().String(), opts)
	permits := make(chan struct{}, outstanding)
	done := func(_ raft.AppendEntriesReply, err error) {
		if err != nil {
			failedCalls.Add(1)
		}
		<-permits
	}

	b.ReportAllocs()
	for b.Loop() {
		permits <- struct{}{}
		client.AppendEntries(node2, args, done)
	}
	for range outstanding { // Taking all permits waits for the last calls.
		permits <- struct{}{}
	}

	require.Zero(b, failedCalls.Load(), "every call must succeed")
	calls := float64(b.N)
	b.ReportMetric(calls/b.Elapsed().Seconds(), "calls/s")
	b.ReportMetric(float64(clientWrites.Load())/calls, "sends/call")
	b.ReportMetric(float64(serverWrites.Load())/calls, "answers/call")
}

func requestWithSmallEntries(count int) raft.AppendEntriesArgs {
	const commandBytes = 128
	args := heartbeat()
	for i := range count {
		command := bytes.Repeat([]byte{'x'}, commandBytes)
		entry := raft.Entry{Index: raft.Index(i + 1), Term: 1, Kind: raft.EntryCommand, Data: command}
		args.Entries = append(args.Entries, entry)
	}
	return args
}

// A countingConn counts its writes, each of which is a system call.
type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// A countingListener counts the writes of all connections that it accepts.
type countingListener struct {
	net.Listener
	writes *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return countingConn{Conn: conn, writes: l.writes}, err
}

func BenchmarkDecodeAppendEntries(b *testing.B) {
	data := Encode(nil, sampleAppend())

	b.ReportAllocs()
	for b.Loop() {
		if _, err := Decode[raft.AppendEntriesArgs](data); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkEncodeAppendEntries(b *testing.B) {
	args := sampleAppend()
	var buf []byte

	b.ReportAllocs()
	for b.Loop() {
		buf = Encode(buf[:0], args)
	}
}
