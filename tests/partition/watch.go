package partition

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"dbdb/httpapi/client"
)

// One writer sets both keys to 1, 2, 3, … in transactions.
var watchedKeys = [2]string{watchedPrefix + "a", watchedPrefix + "b"}

// watchBound is how long a watch may stay open without receiving a change: 15 s as documented, plus slack.
const watchBound = 18 * time.Second

// movesToResume is how often a watcher may change nodes before one must have continued from its resume token.
const movesToResume = 15

// sequence is the writer's acknowledged transactions.
type sequence struct {
	mu     sync.Mutex
	writes []op // writes[n] shows that the keys have passed the value n
}

// after returns the first write that a watcher at this value has not seen.
func (s *sequence) after(value int) (missed op, exists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if value >= len(s.writes) {
		return op{}, false
	}
	return s.writes[value], true
}

// habit is how a raw watcher behaves.
type habit int

const (
	stays   habit = iota // with its node
	moves                // to the next node, each second
	dawdles              // it stops reading now and then
)

// watchers runs a raw watcher that stays with each node, one that moves, one that dawdles, and one with the Go client.
func watchers(r *run) {
	watching, stop := context.WithCancel(r.ctx)
	habits := append(slices.Repeat([]habit{stays}, r.size), moves, dawdles)
	views := make([]view, len(habits)+1)
	for k := range views {
		views[k].run = r
	}
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for k, h := range habits {
		c := r.newHTTPClient(watches, fmt.Sprint("watcher ", k+1), k%r.size, 0)
		all.Go(func() { views[k].followRaw(watching, c, h) })
	}
	all.Go(func() { views[len(habits)].followClient(watching, r.newClient(1, &clientLink{})) })
	writeSequence(r)
	for k, healed := 0, r.now(); k < len(views) && r.ctx.Err() == nil; r.sleep(10 * time.Millisecond) {
		value, last := views[k].current()
		if missed, behind := r.sequence.after(value); !behind {
			k++
		} else if r.overdue(healed, watchBound) {
			r.violate(watches, "a watcher did not catch up after all faults were healed", last, missed)
		}
	}
}

func writeSequence(r *run) {
	for c := r.newClient(2, &clientLink{}); r.running(); r.think(20 * time.Millisecond) {
		var value int
		o := r.update("writer", c, func(tx *client.Tx) (err error) {
			value, err = add(tx, watchedKeys[0], 1)
			tx.Set(watchedKeys[1], fmt.Sprint(value))
			return err
		})
		r.sequence.mu.Lock()
		for o.Outcome == succeeded && len(r.sequence.writes) < value {
			r.sequence.writes = append(r.sequence.writes, o.as("set a and b to %d", value))
		}
		r.sequence.mu.Unlock()
	}
}

// view is what one watcher has seen.
type view struct {
	*run
	mu     sync.Mutex
	value  int
	last   op // the arrival of the last batch
	resets int
}

func (v *view) current() (int, op) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.value, v.last
}

func (v *view) accept(name string, b client.Batch) {
	v.mu.Lock()
	defer v.mu.Unlock()
	value, problem := checkBatch(v.value, b)
	arrival := v.event(name, "receive %s", describeBatch(b))
	v.checked(watches, 1)
	if problem != "" {
		v.violate(watches, problem, v.last, arrival)
	}
	v.value, v.last = value, arrival
	if b.Reset {
		v.resets++
	}
}

// checkBatch returns the value that a watcher has after a batch.
func checkBatch(value int, b client.Batch) (after int, problem string) {
	if len(b.Events)%2 != 0 || b.Reset && len(b.Events) != 2 {
		return value, "a progress marker split a transaction"
	}
	for k := 0; k < len(b.Events); k += 2 {
		first, second := b.Events[k], b.Events[k+1]
		next, _ := strconv.Atoi(first.Value)
		switch {
		case first.Key == second.Key || first.Value != second.Value || first.Index != second.Index || first.Index > b.Index:
			return value, "a progress marker split a transaction"
		case next < value || next == value && !b.Reset:
			return value, fmt.Sprintf("the watch went back from %d to %d", value, next)
		case next > value+1 && !b.Reset:
			return value, fmt.Sprintf("the watch has a gap: it went from %d to %d without a reset", value, next)
		}
		value = next
	}
	return value, ""
}

func describeBatch(b client.Batch) string {
	var parts []string
	if b.Reset {
		parts = append(parts, "reset")
	}
	for _, e := range b.Events[:min(len(b.Events), 4)] {
		parts = append(parts, strings.TrimPrefix(e.Key, watchedPrefix)+"="+e.Value)
	}
	if len(b.Events) > 4 {
		parts = append(parts, "…")
	}
	return strings.Join(append(parts, fmt.Sprint("marker ", b.Index)), ", ")
}

func (v *view) followClient(ctx context.Context, c *client.Client) {
	for b, err := range c.Watch(ctx, watchedPrefix) {
		if err == nil {
			v.accept("Go watcher", b)
		}
	}
}

// followRaw reconnects with its resume token whenever a stream ends.
func (v *view) followRaw(ctx context.Context, c *httpClient, h habit) {
	// Any one resumption may need a reset, so only their total shows whether tokens work on other nodes.
	issuer, moved, resumed := c.node, 0, false
	for since := "0-0"; ctx.Err() == nil; c.think(20 * time.Millisecond) {
		stream, end := context.WithCancel(ctx)
		if h == moves {
			c.nextNode()
			time.AfterFunc(time.Second, end)
		}
		if resp, err := c.open(stream, http.MethodGet, "/v1/kv?watch=true&prefix="+watchedPrefix+"&since="+since, "", nil); err == nil {
			if resp.StatusCode == http.StatusOK {
				go v.checkFreshness(stream, c.String(), c.node)
				resets := v.resets // only this goroutine changes it
				if token := v.read(resp.Body, c.String(), since, h); token != since {
					if c.node != issuer {
						moved, resumed = moved+1, resumed || v.resets == resets
					}
					since, issuer = token, c.node
				}
			} else if c.node != issuer && resp.StatusCode < 500 && resp.StatusCode != http.StatusTooManyRequests {
				moved++
			}
			resp.Body.Close()
		}
		if moved >= movesToResume && !resumed {
			v.violate(watches, fmt.Sprintf("a watch moved to another node %d times, and was always reset or rejected", moved))
		}
		end()
	}
}

// read returns the last resume token.
func (v *view) read(stream io.Reader, name, since string, h habit) string {
	const dawdleTime = 3 * time.Second
	var b client.Batch
	awakeSince := v.now()
	for in := json.NewDecoder(stream); ; {
		var l scanLine
		err := in.Decode(&l)
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			v.violate(watches, "the stream is malformed: "+syntax.Error())
		}
		switch {
		case err != nil:
			return since
		case l.Reset:
			b = client.Batch{Reset: true}
		case l.Since == "":
			b.Events = append(b.Events, client.Event{Entry: client.Entry{Key: l.Key, Value: l.Value, Index: l.Index}})
		default:
			b.Index, since = l.Index, l.Since
			v.accept(name, b)
			b = client.Batch{}
		}
		if h == dawdles && v.now()-awakeSince > dawdleTime {
			v.sleep(dawdleTime)
			awakeSince = v.now()
		}
	}
}

// checkFreshness requires an open stream to catch up or end. A paused node can do neither.
func (v *view) checkFreshness(stream context.Context, name string, node int) {
	for opened := v.now(); stream.Err() == nil; v.sleep(500 * time.Millisecond) {
		value, last := v.current()
		if missed, behind := v.sequence.after(value); behind && v.overdue(max(missed.Return, opened, v.availability.of(node).runningSince), watchBound) {
			v.violate(watches, fmt.Sprintf("a watch stayed open for %v without receiving an acknowledged change", watchBound),
				missed, last, v.event(name, "still open, and at %d", value))
		}
	}
}
