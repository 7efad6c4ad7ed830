package raft_test

import (
	"fmt"
	"math/rand/v2"

	"dbdb/raft"
)

// A Raft does no I/O. After each input, its caller does the work that Effects returns. This cluster has one
// server, so there is nothing to send.
func ExampleRaft_Effects() {
	// A new cluster starts in term 1, with its configuration as entry 1. A variable stands in for the disk.
	self := raft.Member{ID: "node1", RaftAddr: "localhost:2221", HTTPAddr: "localhost:8221"}
	disk := raft.Restored{}.After(raft.Bootstrap(self))
	config := raft.Config{ID: self.ID, Rand: rand.New(rand.NewPCG(1, 2))}
	core := raft.New(config, disk)

	// The only voter elects itself at its first tick. It saves its vote for term 2, and then a no-op entry.
	core.Tick()
	handleEffects(core, &disk)

	// The command becomes entry 3. The leader alone is a majority, so saving the entry commits it.
	_, _, err := core.Propose([]byte("x=23"))
	if err != nil {
		fmt.Println(err)
		return
	}
	handleEffects(core, &disk)

	// Output:
	// save term 2 and a log of length 1
	// save term 2 and a log of length 2
	// save term 2 and a log of length 3
	// apply entry 3: x=23
}

// handleEffects sends, saves and applies until the core has no work left. When handleEffects returns, every
// change is on the disk, so the caller may reply to the request that caused the change.
func handleEffects(core *raft.Raft, disk *raft.Restored) {
	for {
		effects := core.Effects()
		sendRequests(effects.Send) // A leader may send entries before it has saved them.

		mustSave := effects.Save.Seq != 0
		if mustSave {
			*disk = disk.After(effects.Save)
			fmt.Printf("save term %d and a log of length %d\n", disk.Term, len(disk.Entries))
			core.Saved(effects.Save)
		}

		sendRequests(effects.SendAfter) // A candidate asks for votes only after it has saved its own vote.
		applyCommands(effects.Apply)

		// Saved is an input too, so it needs another round. For example, it may complete a majority.
		if !mustSave && !core.MoreToApply() {
			return
		}
	}
}

// sendRequests stands in for the network. A real server gives each reply to the core as another input.
func sendRequests(calls []raft.Call) {
	for _, call := range calls {
		fmt.Println("send to", call.To)
	}
}

// applyCommands stands in for the state machine. It skips Raft's own entries, such as configurations.
func applyCommands(entries []raft.Entry) {
	for _, entry := range entries {
		if entry.Kind == raft.EntryCommand {
			fmt.Printf("apply entry %d: %s\n", entry.Index, entry.Data)
		}
	}
}
