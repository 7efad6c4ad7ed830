package sim

import (
	"io"

	"dbdb/kvstore"
	"dbdb/raft"
)

// This file connects a server's replica to the real key-value store, and shows the checker every
// command that the store applies and every snapshot that it installs.

// stateMachine is the replica.StateMachine of one server. It wraps the server's key-value store.
type stateMachine struct{ n *node }

// Apply implements replica.StateMachine. It checks that the server may apply the command, and then
// checks the store's new state and the command's result.
func (m *stateMachine) Apply(i raft.Index, cmd []byte) []byte {
	n, check := m.n, m.n.w.checker
	if check.isStopped { // A script has turned the checks off (see Stage.StopChecks).
		return n.store.Apply(i, cmd)
	}
	check.trackApply(n, i, cmd)
	check.checkVersionOnApply(n, i, cmd)
	sent := n.w.clients.ledger.commands[checksum(cmd)] // The clients' record says which key the command writes.
	keyBefore := n.stateOfKey(sent.op.key)

	encodedResult := n.store.Apply(i, cmd)

	check.trackStateAfterApply(n, i)
	result, err := kvstore.DecodeResult(i, encodedResult)
	if err != nil {
		fail(codecRoundTrip, "a result does not decode: %v", err)
	}
	check.checkCommandResult(n, i, sent, keyBefore, result)
	return encodedResult
}

// Tick implements replica.Timekeeper. A leader's store proposes the deletion of expired keys. Those
// commands pass through proposeExpiry, because the checks must know every command in the log.
func (m *stateMachine) Tick(leads raft.Term, propose func([]byte) error) {
	n := m.n
	n.store.Tick(leads, func(cmd []byte) error {
		return n.w.clients.proposeExpiry(n, cmd, propose)
	})
}

// Snapshot implements replica.StateMachine.
func (m *stateMachine) Snapshot() io.WriterTo { return m.n.store.Snapshot() }

// Restore implements replica.StateMachine. It reads a snapshot from a leader. The store changes only
// when the replica calls the returned function, so that function also checks the new state.
func (m *stateMachine) Restore(r io.Reader) (func(), error) {
	n := m.n
	install, err := n.store.Restore(r)
	installAndCheck := func() {
		install()
		n.process.installedIndex = n.replica.Raft().Snapshot().Index
		n.w.checker.trackInstalledSnapshot(n)
	}
	return installAndCheck, err
}
