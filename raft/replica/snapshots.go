package replica

import (
	"errors"
	"fmt"
	"io"

	"dbdb/raft"
)

// snapshots decides when the state machine's next snapshot is due.
type snapshots struct {
	storing [][]func() // for each chunk that is being stored, oldest first: the replies that wait for it

	requested bool // by TakeSnapshot
	writing   bool
	size      int64 // of this server's newest snapshot
	limit     int64 // bytes of log that make the next one due; 0 until it is drawn
	retryAt   int   // the tick at which to retry after an error
	reading   []int // the ticks at which the pending reads of chunks began
}

// readAt is the tick since which the disk has owed a chunk, or now.
func (s *snapshots) readAt(now int) int {
	if len(s.reading) == 0 {
		return now
	}
	return s.reading[0]
}

// sendingFactor is how much longer the log may grow while a follower receives a snapshot. A
// new snapshot replaces the file, so the follower would begin again; but the log of a
// follower that is too slow must not fill the memory of the others. A follower that receives
// twice as fast as the log grows catches up, perhaps after several snapshots.
const sendingFactor = 2

// spread is the share of the limit that is random. Otherwise all servers, which have the same
// log, would write their snapshots at the same moment.
const spread = 3

// snapshotRetryTicks is the pause after an error: the disk is probably full.
const snapshotRetryTicks = 500

// TakeSnapshot has the next Flush take a snapshot, however short the log is.
func (p *Replica) TakeSnapshot() { p.snapshots.requested = true }

// take begins a snapshot when the log has grown by SnapshotBytes since the last one, or by
// that one's size if it is larger. So the log needs no more memory than the state, and the
// disk writes no more than a small multiple of the log.
func (s *snapshots) take(p *Replica) {
	if s.writing || p.now < s.retryAt {
		return
	}
	if s.limit == 0 {
		s.limit = max(int64(p.cfg.SnapshotBytes), s.size)
		s.limit -= int64(p.cfg.Raft.Rand.IntN(int(s.limit)/spread + 1))
	}
	m, logBytes, ok := p.raft.NextSnapshot()
	limit := s.limit
	if ok && p.raft.SendsSnapshot() {
		limit *= sendingFactor
	}
	if !ok || int64(logBytes) < limit && !s.requested {
		return
	}
	s.requested, s.writing = false, true
	state := &measuredState{state: p.cfg.StateMachine.Snapshot()}
	p.cfg.Snapshots.Write(m, state, func(err error) {
		s.writing = false
		switch {
		case p.closed:
		case err != nil:
			s.retryAt = p.now + snapshotRetryTicks
		default:
			s.size, s.limit = state.bytes, 0
			p.raft.Compact(m)
		}
	})
}

// measuredState counts its bytes when it is written.
type measuredState struct {
	state io.WriterTo
	bytes int64
}

// WriteTo implements io.WriterTo.
func (m *measuredState) WriteTo(w io.Writer) (n int64, err error) {
	m.bytes, err = m.state.WriteTo(w)
	return m.bytes, err
}

// InstallSnapshot handles another server's RPC. It calls done when the reply may leave: after
// the chunk is stored, and after the Saves before it.
func (p *Replica) InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
	if p.isForged(a.Term) {
		return
	}
	reply, store := p.raft.HandleInstallSnapshot(a)
	answer := func() { p.replies = append(p.replies, func() { done(reply) }) }
	s := &p.snapshots
	switch {
	case !store && reply.Offset > 0 && len(s.storing) > 0:
		// The offset includes a chunk that is not stored yet. If a retry got it at once, a hung disk would
		// look like progress, and a leader that depends on this server would not step down.
		last := len(s.storing) - 1
		s.storing[last] = append(s.storing[last], answer)
		return
	case !store:
		answer()
		return
	}
	s.storing = append(s.storing, []func(){answer})
	p.cfg.Snapshots.Receive(a.Offset, a.Data, func(err error) {
		if err != nil && !p.closed {
			p.raft.DropIncomingSnapshot()
			reply.Offset = 0
		}
		for _, answer := range s.storing[0] {
			answer()
		}
		s.storing = s.storing[1:]
	})
	if a.Done {
		p.receiveSnapshot(a.LastIncludedIndex, a.LastIncludedTerm)
	}
}

// receiveSnapshot ends a transfer. The state machine reads the state while its file is
// verified, and installs it only if all of it is correct.
func (p *Replica) receiveSnapshot(index raft.Index, term raft.Term) {
	var stateErr error
	restore := func(state io.Reader) (install func(), err error) {
		install, stateErr = p.cfg.StateMachine.Restore(state)
		return install, stateErr
	}
	p.cfg.Snapshots.Received(restore, func(m raft.Snapshot, install func(), err error) {
		switch {
		case p.closed:
		case errors.Is(stateErr, raft.ErrNewerVersion):
			p.fail(fmt.Errorf("cannot use the leader's snapshot: %w", stateErr))
		case err != nil, m.Index != index, m.Term != term:
			p.raft.DropIncomingSnapshot()
		case p.raft.FinishSnapshot(m):
			install()
			p.lastApplied = m.Index
			p.waiters.skipped(m.Index)
			p.reads.applied(m.Index)
		}
	})
}

// installSnapshot reads a chunk and sends it.
func (p *Replica) installSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs) {
	p.snapshots.reading = append(p.snapshots.reading, p.now)
	p.cfg.Snapshots.Read(a.LastIncludedIndex, a.LastIncludedTerm, a.Offset, func(chunk []byte, size uint64, err error) {
		if p.closed {
			return
		}
		p.snapshots.reading = p.snapshots.reading[1:]
		switch {
		case err != nil:
			p.raft.HandleInstallSnapshotFailed(to, a)
		default:
			a.Data, a.Size = chunk, size
			a.Done = a.Offset+uint64(len(chunk)) == size
			p.sendChunk(to, a)
		}
	})
}

func (p *Replica) sendChunk(to raft.NodeID, a raft.InstallSnapshotArgs) {
	p.cfg.Transport.InstallSnapshot(to, a, func(reply raft.InstallSnapshotReply, err error) {
		switch {
		case p.closed:
		case err != nil, p.isForged(reply.Term):
			p.raft.HandleInstallSnapshotFailed(to, a)
		default:
			p.raft.HandleInstallSnapshotReply(to, a, reply)
		}
	})
}
