package replica

import (
	"errors"
	"fmt"
	"slices"

	"dbdb/raft"
	"dbdb/tests/study/learn/lab"
)

func init() { lab.Register("save", labSave) }

// labWorld is the disk and the network of a replica.
type labWorld struct {
	Transport
	submitted []uint64      // the Seq of each Save
	pending   []func(error) // their callbacks
	entries   int           // in all Saves
	left      []string      // replies and calls
	failed    bool
}

func (w *labWorld) IntN(int) int                 { return 0 }
func (w *labWorld) Configure(raft.Configuration) {}

func (w *labWorld) Save(s raft.Save, done func(error)) {
	w.submitted, w.pending = append(w.submitted, s.Seq), append(w.pending, done)
	w.entries += len(s.Entries)
}

func (w *labWorld) RequestVote(to raft.NodeID, _ raft.RequestVoteArgs, _ func(raft.RequestVoteReply, error)) {
	w.left = append(w.left, string(to))
}

type labEvent int

const (
	labBatchWithSave labEvent = iota
	labBatchWithoutSave
	labDurable
	labSilentSave // a Save without messages
	labTermSave   // a Save without entries
	labDiskError
)

func labSave(c *lab.Cases) {
	try := func(events []labEvent) { c.Try(func(t *lab.Trial) { labTrySave(t, events) }) }
	lab.Sequences([]labEvent{labBatchWithSave, labBatchWithoutSave, labDurable}, 5, try)
	lab.Sequences([]labEvent{labBatchWithSave, labBatchWithoutSave, labSilentSave, labTermSave, labDiskError}, 3, try)
	c.Try(func(t *lab.Trial) { labTryLoad(t, 2, labMany) })
	c.Try(func(t *lab.Trial) { labTryLoad(t, labMany, 2) })
}

// labMany is large enough to expose a hidden limit in a solution.
const labMany = 5000

func (w *labWorld) replica() *Replica {
	return New(Config{Raft: raft.Config{ID: "n1", Rand: w}, Disk: w, Transport: w, Failed: func(error) { w.failed = true }}, raft.Restored{})
}

// labTryLoad ends several batches while the disk is busy. size is the number of entries, replies and calls in each.
func labTryLoad(t *lab.Trial, batches, size int) {
	const because = "Each Save goes to the disk whole, and all messages wait for it, however many Saves, entries and messages there are."
	w := &labWorld{}
	p := w.replica()
	endBatch := func(s raft.Save) {
		var calls []raft.Call
		for k := range size {
			calls = append(calls, w.messages(p, k)...)
		}
		p.save(s, calls)
	}
	see := func() {
		t.See("submitted", fmt.Sprintf("%d Saves with %d entries", len(w.submitted), w.entries), because)
		t.See("sent so far", fmt.Sprintf("%d messages", len(w.left)), because)
	}
	t.Call(fmt.Sprintf("%d batches end with a Save, and then one without. Each has %d replies and %[2]d calls, and each Save has %[2]d entries.", batches, size), func() {
		for k := range batches {
			s := raft.Save{Seq: uint64(k + 1), Term: 1}
			for n := range size {
				s.Entries = append(s.Entries, raft.Entry{Index: raft.Index(k*size + n + 1), Term: 1})
			}
			endBatch(s)
		}
		endBatch(raft.Save{})
	})
	see()
	t.Call("The disk reports that all Saves are durable.", func() {
		for _, done := range w.pending {
			done(nil)
		}
	})
	see()
}

func labTrySave(t *lab.Trial, events []labEvent) {
	w := &labWorld{}
	p := w.replica()
	seq := uint64(0)
	for k, event := range append(slices.Clone(events), labDurable, labDurable, labDurable) {
		because := "Each reply and call leaves exactly once, as soon as the Save of its batch and all earlier Saves are durable."
		switch {
		case w.failed || (event == labDurable || event == labDiskError) && len(w.pending) == 0:
			return
		case event == labDurable:
			t.Call(fmt.Sprintf("The disk reports that Save %d is durable.", len(w.submitted)-len(w.pending)+1), func() { w.pending[0](nil) })
			w.pending = w.pending[1:]
		case event == labDiskError:
			because = "After a disk error nothing is durable, so nothing may leave. Pass the error to p.saved."
			t.Call("The disk reports an error.", func() { w.pending[0](errors.New("disk error")) })
		case event == labBatchWithoutSave:
			because = "No Save is in flight, so there is nothing to wait for: the reply and the call leave now, once."
			if len(w.pending) > 0 {
				because = "This batch changed nothing, but its reply may promise what an earlier Save is still writing, as for a repeated request. It waits for the newest Save in flight."
			}
			calls := w.messages(p, k+1)
			t.Call(fmt.Sprintf("A batch ends with reply %d, call %[1]d and no Save.", k+1), func() { p.save(raft.Save{}, calls) })
		default:
			because = `"Updated on stable storage before responding to RPCs" (Figure 2): neither the replies nor the calls of a batch may leave before its Save is durable.`
			seq++
			s, text := raft.Save{Seq: seq, Term: 1}, "no messages"
			if event != labTermSave {
				s.Entries = []raft.Entry{{Index: raft.Index(seq), Term: 1}}
			}
			var calls []raft.Call
			if event != labSilentSave {
				calls, text = w.messages(p, k+1), fmt.Sprintf("reply %d, call %[1]d", k+1)
			}
			t.Call(fmt.Sprintf("A batch ends with %s and Save %d (entries: %d).", text, seq, len(s.Entries)), func() { p.save(s, calls) })
		}
		t.See("submitted Saves", w.submitted, "Each Save with a Seq goes to the disk once, whether or not it has entries. Seq 0 means that there is nothing to save.")
		t.See("sent so far", fmt.Sprintf("%q", slices.Sorted(slices.Values(w.left))), because)
		t.See("failed", w.failed, because)
		t.See("p.unsaved", p.unsaved, "Add s.EntryBytes() to p.unsaved, which p.saved subtracts again. It keeps a hung disk from filling the memory.")
	}
}

// messages adds a reply to the batch, and returns a call.
func (w *labWorld) messages(p *Replica, number int) []raft.Call {
	p.replies = append(p.replies, func() { w.left = append(w.left, fmt.Sprint("reply ", number)) })
	return []raft.Call{{To: raft.NodeID(fmt.Sprint("call ", number)), RequestVote: &raft.RequestVoteArgs{}}}
}
