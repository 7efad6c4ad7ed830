package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// keys records which writes were sent and which were acknowledged, so that every answer can
// be checked. Each key has one writer, who numbers the writes to it, and a value contains
// its number: this orders the writes to a key without a clock.
type keys struct {
	valueBytes int
	writes     []writes // by key
}

type writes struct {
	sent  atomic.Uint32 // the number of the newest write
	acked atomic.Uint32 // the number of the newest write that was acknowledged
}

func newKeys(n, valueBytes int) keys { return keys{valueBytes, make([]writes, n)} }

func keyName(k int) string { return fmt.Sprintf("key%08d", k) }

const defaultValueBytes = 100

// value is what a write puts under a key: a JSON document of exactly valueBytes bytes. It holds the key, the number of
// the write, and as many users as fit, whose tokens depend on both numbers. Like the documents that people store, it has
// quotes, newlines and accents throughout, so a store that sends it in a JSON string must escape it.
//
//	{"key":7,"write":2,"users":[
//	{"name":"Zoë","token":"OPQRSTUVWXYZ0123456789_-abcdefgh"},
//	{"name":"Zoë","token":"KLMNOP"}]}
func value(k int, write uint32, valueBytes int) string {
	const (
		beginUser   = "\n" + `{"name":"Zoë","token":"`
		endUser     = `"},`
		endDocument = `"}]}`
		tokenBytes  = 32
		alphabet    = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	)
	var b strings.Builder
	b.Grow(valueBytes)
	b.WriteString(`{"key":` + strconv.Itoa(k) + `,"write":` + strconv.Itoa(int(write)) + `,"users":[`)
	for {
		b.WriteString(beginUser)
		start := (k*7 + int(write) + b.Len()) % len(alphabet)
		letters := (alphabet + alphabet)[start:]
		room := valueBytes - b.Len() - len(endDocument)
		if room < tokenBytes+len(endUser)+len(beginUser) {
			// No other user fits, so this token fills the document.
			b.WriteString(letters[:room])
			b.WriteString(endDocument)
			return b.String()
		}
		b.WriteString(letters[:tokenBytes])
		b.WriteString(endUser)
	}
}

// wrongAnswer is an answer that no correct store gives.
type wrongAnswer struct{ kind, detail string }

func (w *wrongAnswer) Error() string { return w.kind + ": " + w.detail }

// check compares an answer with what was written. A read may return any write from the last
// one that was acknowledged before the read began to the last one that was sent before it
// ended.
func (ks keys) check(k int, answer string, found bool, acked, sent uint32) error {
	if !found {
		if acked > 0 {
			return &wrongAnswer{"lost", fmt.Sprintf("%s has no value, but write %d was acknowledged", keyName(k), acked)}
		}
		return nil
	}
	_, rest, _ := strings.Cut(answer, `"write":`)
	digits, _, _ := strings.Cut(rest, ",")
	write, err := strconv.ParseUint(digits, 10, 32)
	switch {
	case err != nil || write == 0 || write > uint64(sent) || answer != value(k, uint32(write), ks.valueBytes):
		return &wrongAnswer{"invented", fmt.Sprintf("%s has the value %.200q, which was never written", keyName(k), answer)}
	case write < uint64(acked):
		return &wrongAnswer{"stale", fmt.Sprintf("%s has write %d, but write %d was acknowledged before", keyName(k), write, acked)}
	}
	return nil
}

func (ks keys) read(c *client, k int) error {
	acked := ks.writes[k].acked.Load()
	answer, found, err := c.get(keyName(k))
	if err != nil {
		return err
	}
	return ks.check(k, answer, found, acked, ks.writes[k].sent.Load())
}

// list checks that a prefix scan returns every key, each with a value that a get could return.
func (ks keys) list(scan func(prefix string) ([]string, error)) error {
	acked := make([]uint32, len(ks.writes))
	for k := range ks.writes {
		acked[k] = ks.writes[k].acked.Load()
	}
	values, err := scan("key")
	if err == nil && len(values) != len(ks.writes) {
		return &wrongAnswer{"incomplete", fmt.Sprintf("a list has %d of %d keys", len(values), len(ks.writes))}
	}
	for k := 0; k < len(values) && err == nil; k++ {
		err = ks.check(k, values[k], true, acked[k], ks.writes[k].sent.Load())
	}
	return err
}

func (ks keys) write(c *client, k int) error {
	write := ks.writes[k].sent.Add(1)
	err := c.set(keyName(k), value(k, write, ks.valueBytes))
	switch {
	case err == nil:
		ks.writes[k].acked.Store(write)
	case errors.Is(err, errNotDone):
		ks.writes[k].sent.Store(write - 1)
	}
	return err
}

// sets returns a function for each client that writes one key. A client has keys of its own.
func (ks keys) sets(clients []*client) (work []func() error) {
	for w, c := range clients {
		work = append(work, func() error {
			// A write with an unknown outcome may still happen later, so no other follows it.
			for range ks.writes {
				k := w + len(clients)*rand.IntN(len(ks.writes)/len(clients))
				if ks.writes[k].sent.Load() == ks.writes[k].acked.Load() {
					return ks.write(c, k)
				}
			}
			return errNoWork
		})
	}
	return work
}

// hotKeys are written while clients read, and read more often than others. Without them no
// answer could be stale.
const hotKeys = 4

// gets returns a function for each client that reads one key.
func (ks keys) gets(clients []*client) (work []func() error) {
	for _, c := range clients {
		work = append(work, func() error {
			if rand.IntN(8) == 0 {
				return ks.read(c, rand.IntN(hotKeys))
			}
			return ks.read(c, rand.IntN(len(ks.writes)))
		})
	}
	return work
}

// slowSets returns a function that writes to the hot keys, ten times a second.
func (ks keys) slowSets(c *client) func() error {
	k := 0
	return func() error {
		time.Sleep(100 * time.Millisecond)
		k = (k + 1) % hotKeys
		return ks.write(c, k)
	}
}

// each divides all keys among the clients. Their functions call do for the next key, or for
// the same one again if that failed.
func (ks keys) each(clients []*client, do func(c *client, k int) error) (work []func() error) {
	for k, c := range clients {
		work = append(work, func() error {
			if k >= len(ks.writes) {
				return errNoWork
			}
			err := do(c, k)
			if err == nil {
				k += len(clients)
			}
			return err
		})
	}
	return work
}
