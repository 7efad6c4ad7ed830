package client

import (
	"bufio"
	"context"
	"errors"
	"iter"
	"net/url"
	"time"
)

const (
	// watchSilence is how long a watch waits for a node's keep-alive, which is due every 5 s.
	watchSilence   = 8 * time.Second
	reconnectPause = 100 * time.Millisecond
)

// Event is a change of one key. A deletion has no value.
type Event struct {
	Entry
	Deleted bool
}

// Batch takes a watcher from one consistent state to the next, so it never splits a transaction.
type Batch struct {
	// Reset means that Events are the whole state, and replace all that came before. The first batch is a
	// reset, and so is the next one after the watcher has fallen too far behind.
	Reset bool
	// Events are in log order. A batch without any confirms that the state is still current.
	Events []Event
	Index  uint64 // the log index of the new state
	Since  string // its resume token in the HTTP API
}

// ApplyTo brings a cache of the watched keys up to date.
func (b Batch) ApplyTo(cache map[string]string) {
	if b.Reset {
		clear(cache)
	}
	for _, e := range b.Events {
		if e.Deleted {
			delete(cache, e.Key)
		} else {
			cache[e.Key] = e.Value
		}
	}
}

// Watch yields the entries whose keys begin with prefix, and then every change, without gaps or repeats. If
// its node fails, it resumes on another.
//
// It yields an error when the nodes reject the watch, or none has served it for Config.RetryTimeout. The
// watcher's state is then stale; if the loop continues, the watch keeps trying. When ctx ends or the client
// is closed, it yields that error and stops.
func (c *Client) Watch(ctx context.Context, prefix string) iter.Seq2[Batch, error] {
	return c.watch(ctx, "/v1/kv?watch=true&prefix="+url.QueryEscape(prefix), c.retryTimeout)
}

// WatchKey is Watch for exactly one key. Its first batch has no event if the key does not exist.
func (c *Client) WatchKey(ctx context.Context, key string) iter.Seq2[Batch, error] {
	return c.watch(ctx, "/v1/kv?watch=true&key="+url.QueryEscape(key), c.retryTimeout)
}

func (c *Client) watch(ctx context.Context, path string, retryTimeout time.Duration) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		ctx, cancel := c.bind(ctx)
		defer cancel(nil)
		since, served := "0-0", time.Now() // this token forces a reset
		for pause := time.Duration(0); sleep(ctx, pause); {
			a, err := c.open(ctx, path+"&since="+url.QueryEscape(since), retryTimeout)
			if pause = reconnectPause; err == nil {
				for batch := range batches(a.body) {
					if c.endpoints.isForeign(a.node, batch.Since) {
						break
					}
					if !yield(batch, nil) {
						return
					}
					since, served = batch.Since, time.Now()
				}
				c.endpoints.avoid(a.node)
				if time.Since(served) > retryTimeout+watchSilence {
					err = &Error{Node: a.node, Connected: true, cause: errors.New("the watch ended without a progress marker")}
				}
			}
			if err != nil && ctx.Err() == nil {
				if !yield(Batch{}, err) {
					return
				}
				served, pause = time.Now(), time.Second
			}
		}
		yield(Batch{}, context.Cause(ctx))
	}
}

// batches yields a batch at each progress marker, until the stream ends or breaks. A partial batch is
// discarded, even if it began with a reset, so the last resume token always matches what the consumer has seen.
func batches(stream *body) iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		defer stream.Close()
		stream.timeout = watchSilence
		var b Batch
		for in := bufio.NewReader(stream); ; {
			text, err := in.ReadBytes('\n')
			switch l, ok := parseLine(text); {
			case err != nil || !ok:
				return
			case l.Reset:
				b = Batch{Reset: true}
			case l.Since == "":
				b.Events = append(b.Events, Event{l.entry(), l.Deleted})
			case !yield(Batch{b.Reset, b.Events, l.Index, l.Since}):
				return
			default:
				b = Batch{}
			}
		}
	}
}
