package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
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

// watchOf runs a watch of nodes whose answers are given one after the other, and returns what it
// prints and what it asks for. After the last answer, it is interrupted. A real node cannot be
// made to end its stream at a chosen line.
func watchOf(t *testing.T, args []string, answers ...string) (stdout, stderr string, asked []string) {
	ctx, cancel := context.WithCancel(t.Context())
	n := serve(t, func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.RawQuery)
		_, _ = io.WriteString(w, answers[len(asked)-1])
		if len(asked) == len(answers) {
			_ = http.NewResponseController(w).Flush()
			<-ctx.Done()
		}
	})
	var out, errs syncBuffer
	code := n.start(ctx, &out, &errs, append([]string{"watch"}, args...)...)
	lastLine := answers[len(answers)-1]
	eventually(t, "the last answer is printed", func() bool { return strings.HasSuffix(out.String(), lastLine) })
	cancel()
	assert.Zero(t, <-code)
	return out.String(), errs.String(), asked
}

func TestWatchContinuesWhereItsNodeStopped(t *testing.T) {
	t.Parallel()
	state := `{"key":"x","value":"1","index":3}` + "\n" + `{"index":3,"since":"c-3"}` + "\n"
	signOfLife := `{"index":5,"since":"c-5"}` + "\n"
	change := `{"key":"x","deleted":true,"index":6}` + "\n" + `{"index":6,"since":"c-6"}` + "\n"
	stdout, stderr, asked := watchOf(t, []string{"x"}, state+signOfLife, change)
	assert.Equal(t, state+change, stdout)
	assert.Equal(t, []string{"prefix=x&watch=true", "prefix=x&since=c-5&watch=true"}, asked)
	assert.Regexp(t, `^dbdb: 127\.0\.0\.1:\d+ closed the stream; the watch resumes when a node responds\n$`, stderr)
}

// Keys that were deleted meanwhile must not stay.
func TestWatchWhoseFirstStateBreaksOffAsksForAReset(t *testing.T) {
	t.Parallel()
	part := `{"key":"x","value":"1","index":3}` + "\n"
	rest := "{\"reset\":true}\n" + `{"index":4,"since":"c-4"}` + "\n"
	stdout, _, asked := watchOf(t, nil, part, rest)
	assert.Equal(t, part+rest, stdout)
	assert.Equal(t, []string{"watch=true", "since=0-0&watch=true"}, asked)
}

// The reader has dropped its keys, so resuming from the last marker would lose them.
func TestWatchThatBreaksAfterAResetStartsOver(t *testing.T) {
	t.Parallel()
	const reset = `{"reset":true}` + "\n"
	_, _, asked := watchOf(t, nil, `{"index":3,"since":"c-3"}`+"\n"+reset, reset+`{"index":9,"since":"c-9"}`+"\n")
	assert.Equal(t, []string{"watch=true", "since=0-0&watch=true"}, asked)
}

func TestWatchOfAnotherProgramFails(t *testing.T) {
	n := serve(t, answering(200, ""))
	assert.Equal(t, "dbdb: "+n.addr+" did not answer like a dbdb node\n", n.exits(1, "watch"))
}
