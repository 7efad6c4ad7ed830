package wal

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file checks that each Save is consistent with the Saves before it. Log.Write and recovery use
// the same checks, so recovery accepts whatever was written.

// position identifies a log entry by its index and term. A snapshot's position is the position of
// the last entry that it covers.
type position struct {
	index raft.Index
	term  raft.Term
}

func positionOf(snapshot raft.Snapshot) position { return position{snapshot.Index, snapshot.Term} }

func (p position) String() string { return fmt.Sprintf("%d@%d", p.index, p.term) }

// wellFormed reports whether p is either the zero position, or has both an index and a term.
func (p position) wellFormed() bool { return (p.index == 0) == (p.term == 0) }

// summary is the persistent state without the entries. Each segment's header holds a summary, so
// that recovery can begin at any segment.
type summary struct {
	term     raft.Term
	vote     raft.NodeID
	last     position // the last entry of the log
	snapshot position // the current snapshot, or the zero position if there is no snapshot
}

// validate returns an error if no sequence of Saves could lead to this summary.
func (s summary) validate() error {
	switch {
	case s.term > raft.MaxTerm || s.last.index > raft.MaxIndex:
		return fmt.Errorf("currentTerm %d and last entry %v are out of range", s.term, s.last)
	case s.last.term > s.term || !s.last.wellFormed():
		return fmt.Errorf("last entry %v in currentTerm %d", s.last, s.term)
	case s.snapshot.index > s.last.index || s.snapshot.term > s.last.term || !s.snapshot.wellFormed():
		return fmt.Errorf("snapshot %v of a log that ends with %v", s.snapshot, s.last)
	}
	return nil
}

// state is what the WAL must remember in order to validate the next Save.
type state struct {
	summary
	// termStarts holds the first known entry of each term, oldest first, and is never empty. It gives
	// the term of every entry back to the snapshot, or back to where recovery began.
	//
	// Recovery may replay a truncation that reaches back into a removed segment. The term of the
	// log's last entry is then unknown, and termStarts[0].term is 0. See learnLastTerm.
	termStarts []position
}

// newState returns the state from which recovery replays a segment that starts with this summary.
func newState(s summary) state { return state{summary: s, termStarts: []position{s.last}} }

// recordOf returns the record for the next Save. It does not change the state.
func (s *state) recordOf(save raft.Save) record {
	if save.Snapshot.Index == 0 {
		return record{Save: save}
	}
	// A Save's truncation comes before its snapshot, and may remove the snapshot's last entry.
	held, _ := s.holds(positionOf(save.Snapshot))
	truncated := save.TruncateFrom != 0 && save.TruncateFrom <= save.Snapshot.Index
	return record{Save: save, discardsLog: !held || truncated}
}

// holds reports whether the log has an entry with p's index and term. Both results are false if the
// term at that index is unknown.
func (s *state) holds(p position) (held, known bool) {
	if p.index > s.last.index {
		return false, true
	}
	k := s.findTermStart(p.index)
	if k < 0 || s.termStarts[k].term == 0 {
		return false, false
	}
	return s.termStarts[k].term == p.term, true
}

// findTermStart returns the k for which termStarts[k] has the term of the entry at index. It returns
// -1 if the entry is older than termStarts[0].
func (s *state) findTermStart(index raft.Index) int {
	k := len(s.termStarts) - 1
	for k >= 0 && s.termStarts[k].index > index {
		k--
	}
	return k
}

// accept validates a record and updates the state with it. After an error, the state may be partly
// updated and must not be used.
func (s *state) accept(r record) error {
	if err := s.advance(r.Term, r.VotedFor, r.TruncateFrom); err != nil {
		return err
	}
	if r.Snapshot.Index != 0 {
		if err := s.acceptSnapshot(positionOf(r.Snapshot), r.discardsLog); err != nil {
			return err
		}
	}
	for _, e := range r.Entries {
		if err := s.acceptEntry(e); err != nil {
			return err
		}
	}
	return nil
}

// advance validates a record's term, vote and truncation, and updates the state with them.
//
// The term must not decrease, and the vote must not change within a term, because either would let
// the server vote twice (§5.2). The entries that a snapshot covers are committed, so they must not
// be truncated.
func (s *state) advance(term raft.Term, vote raft.NodeID, truncateFrom raft.Index) error {
	switch {
	case term > raft.MaxTerm:
		return fmt.Errorf("term %d is out of range", term)
	case term < s.term:
		return fmt.Errorf("currentTerm goes back from %d to %d", s.term, term)
	case len(vote) > raft.MaxNodeIDBytes:
		return fmt.Errorf("votedFor has %d bytes", len(vote))
	case term == s.term && s.vote != "" && vote != s.vote:
		return fmt.Errorf("votedFor of term %d changes from %q to %q", term, s.vote, vote)
	case truncateFrom > s.last.index:
		return fmt.Errorf("truncation from index %d of a log that ends at %d", truncateFrom, s.last.index)
	case truncateFrom != 0 && truncateFrom <= s.snapshot.index:
		return fmt.Errorf("truncation from index %d, which snapshot %v covers", truncateFrom, s.snapshot)
	}
	s.term, s.vote = term, vote
	if truncateFrom != 0 {
		s.truncateAfter(truncateFrom - 1)
	}
	return nil
}

// leaveCluster forgets the term and the vote, so that the next Save may have a lower term.
func (s *state) leaveCluster() { s.term, s.vote = 0, "" }

// truncateAfter makes the entry at lastIndex the last entry of the log.
func (s *state) truncateAfter(lastIndex raft.Index) {
	keep := max(s.findTermStart(lastIndex), 0) + 1
	s.termStarts = s.termStarts[:keep]
	if lastIndex == s.snapshot.index {
		s.termStarts[0] = s.snapshot
	} else if lastIndex < s.termStarts[0].index {
		s.termStarts[0] = position{index: lastIndex} // The entry's term is unknown.
	}
	s.last = position{lastIndex, s.termStarts[keep-1].term}
}

// learnLastTerm fills in the term of the log's last entry if a truncation left that term unknown.
// Recovery passes the last entry's position from the next segment's header.
func (s *state) learnLastTerm(last position) {
	if s.last.index == last.index && s.last.term == 0 {
		s.last = last
		s.termStarts[0] = last
	}
}

// acceptSnapshot validates the snapshot at p and makes it the current snapshot.
func (s *state) acceptSnapshot(p position, discardsLog bool) error {
	held, known := s.holds(p)
	mustDiscardLog := !held
	switch {
	case p.term == 0 || p.index > raft.MaxIndex:
		return fmt.Errorf("a snapshot cannot end with %v", p)
	case p.index <= s.snapshot.index || p.term < s.snapshot.term:
		return fmt.Errorf("snapshot %v is not newer than the current snapshot %v", p, s.snapshot)
	case p.term > s.term:
		return fmt.Errorf("snapshot %v is newer than currentTerm %d", p, s.term)
	case known && discardsLog != mustDiscardLog:
		return fmt.Errorf("snapshot %v empties the log: %v; the log holds its last entry: %v", p, discardsLog, held)
	}
	s.snapshot = p
	if discardsLog {
		s.last = p
		s.termStarts = []position{p}
		return nil
	}
	if s.last.index == p.index {
		s.last = p // The last entry's term may have been unknown.
	}
	// No later Save can refer to the terms before the snapshot's term.
	obsolete := max(s.findTermStart(p.index), 0)
	s.termStarts = slices.Delete(s.termStarts, 0, obsolete)
	return nil
}

// acceptEntry validates an entry and makes it the last entry of the log. The entry must have the
// next index, and its term must lie between the previous entry's term and currentTerm (§5.3).
func (s *state) acceptEntry(e raft.Entry) error {
	switch {
	case e.Index != s.last.index+1:
		return fmt.Errorf("entry %v follows index %d", e, s.last.index)
	case e.Index > raft.MaxIndex || e.Term > raft.MaxTerm:
		return fmt.Errorf("entry %v is out of range", e)
	case e.Term == 0 || e.Term < s.last.term:
		return fmt.Errorf("entry %v follows one of term %d", e, s.last.term)
	case e.Term > s.term:
		return fmt.Errorf("entry %v is newer than currentTerm %d", e, s.term)
	case e.Kind > raft.EntryConfiguration:
		return fmt.Errorf("entry %v has unknown kind %d", e, e.Kind)
	}
	if e.Kind == raft.EntryConfiguration {
		if _, err := raft.DecodeConfiguration(e.Data); err != nil {
			return fmt.Errorf("entry %v: %w", e, err)
		}
	}
	s.last = position{e.Index, e.Term}
	if e.Term != s.termStarts[len(s.termStarts)-1].term {
		s.termStarts = append(s.termStarts, s.last)
	}
	return nil
}
