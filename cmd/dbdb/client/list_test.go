package client

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/dbdbtest"
	dbdb "dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestListAndDelGoPageByPage(t *testing.T) {
	n := newNode(t)
	var lines strings.Builder
	for k := range 2 * pageKeys {
		fmt.Fprintf(&lines, `{"key":"%05d","value":""}`+"\n", k)
	}
	n.pipeOK(lines.String(), "import")
	assert.Equal(t, 2*pageKeys, strings.Count(n.ok("list"), "\n"))
	assert.Equal(t, "01990\n01991\n01992\n01993\n01994\n01995\n01996\n01997\n01998\n01999\n", n.ok("list", "--keys", "0199"))

	n.ok("del", "--prefix", "01") // more than one request takes
	assert.Equal(t, pageKeys, strings.Count(n.ok("list"), "\n"))
}

// syncBuffer is what a command writes to while the test reads.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func TestWatchPrintsTheLinesOfTheAPIAndOutlastsARestart(t *testing.T) {
	t.Parallel()
	node := dbdbtest.New(t, 1).Nodes[0]
	n := endpoint{t, node.Addr}
	n.ok("set", "--ttl", "1h", "x<", "\xff")
	n.ok("set", "x\n", "")
	state, err := Ask(t.Context(), n.addr, "/v1/kv?prefix=x")
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out, errs syncBuffer
	code := n.start(ctx, &out, &errs, "watch", "x")
	eventually(t, "the state is printed", func() bool { return out.String() == string(state.Body) })

	node.Stop()
	eventually(t, "it warns", func() bool { return errs.String() != "" })
	node.Start()
	n.ok("del", "x<")
	eventually(t, "the change is printed", func() bool { return strings.Contains(out.String(), "deleted") })
	interrupt()
	assert.Zero(t, <-code)
	assert.Regexp(t, `^{"key":"x<","deleted":true,"index":\d+}\n{"index":\d+,"since":"\w+-\d+"}\n$`, strings.TrimPrefix(out.String(), string(state.Body)))
	assert.Regexp(t, `^dbdb: no response from [^\n]*; the watch resumes when a node responds\n$`, errs.String())
}

func TestExactWatchIgnoresLongerKeys(t *testing.T) {
	t.Parallel()
	n := endpoint{t, dbdbtest.New(t, 1).Nodes[0].Addr}
	n.ok("set", "x1", "longer")
	n.ok("set", "x", "exact")
	ctx, interrupt := context.WithCancel(t.Context())
	var out, errs syncBuffer
	code := n.start(ctx, &out, &errs, "watch", "--exact", "x")
	eventually(t, "the state is printed", func() bool { return strings.Contains(out.String(), "exact") })
	interrupt()
	assert.Zero(t, <-code)
	assert.NotContains(t, out.String(), "longer")
	assert.Contains(t, n.exits(2, "watch", "--exact"), "needs a key")
}

func TestWatchPrintsALaterReset(t *testing.T) {
	var out strings.Builder
	p := (&client{Streams: cli.Streams{Out: &out}}).printer()
	p.batch(dbdb.Batch{Reset: true, Index: 4, Since: "c-4"})
	require.NoError(t, p.flush())
	assert.Equal(t, `{"reset":true}`+"\n"+`{"index":4,"since":"c-4"}`+"\n", out.String())
}

func TestWatchOfAnotherProgramFails(t *testing.T) {
	n := serve(t, answering(200, ""))
	assert.Equal(t, "dbdb: "+n.addr+" did not respond like a dbdb node\n", n.exits(1, "watch"))
}
