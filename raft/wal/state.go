package wal

import (
	"fmt"
	"slices"

	"dbdb/raft"
)

// position is an index and the term of the entry there.
type position struct {
	index raft.Index
	term  raft.Term
}

func positionOf(m raft.Snapshot) position { return position{m.Index, m.Term} }

func (p position) String() string { return fmt.Sprintf("%d@%d", p.index, p.term) }

// summary is what the log says, except for its entries. Each segment's header repeats it, so
// that recovery can begin at any segment.
type summary struct {
	term     raft.Term
	vote     raft.NodeID
	last     position // the end of the log
	snapshot position // the one in force; zero if there is none
}

// validate checks that a log can have such a summary.
func (s summary) validate() error {
	switch {
	case s.term > raft.MaxTerm || s.last.index > raft.MaxIndex:
		return fmt.Errorf("currentTerm %d and last entry %v are out of range", s.term, s.last)
	case s.last.term > s.term || (s.last.index == 0) != (s.last.term == 0):
		return fmt.Errorf("last entry %v in currentTerm %d", s.last, s.term)
	case s.snapshot.index > s.last.index || s.snapshot.term > s.last.term || (s.snapshot.index == 0) != (s.snapshot.term == 0):
		return fmt.Errorf("snapshot %v of a log that ends with %v", s.snapshot, s.last)
	}
	return nil
}

// state is what it takes to judge the next Save. Write and recovery judge by the same rules,
// so recovery can read whatever was written.
type state struct {
	summary
	// terms has the first entry of each term, oldest first, as far back as the snapshot or
	// the entry before the first segment that remains. The first term is 0 if a truncation
	// went back beyond that: only the next segment's header tells it then.
	terms []position
	// hasVersion: there was a version of the cluster, in an entry or a snapshot.
	hasVersion bool
}

// stateAt is the state of a log that begins with this summary.
func stateAt(s summary) state { return state{summary: s, terms: []position{s.last}} }

// record is a Save as it stands in the log.
type record struct {
	raft.Save
	// empties records that the log did not hold the snapshot's last entry, so that all its
	// entries went (Figure 13, rules 6 and 7). Recovery may not see it: the segment with
	// that entry may be gone.
	empties bool
}

// recordOf makes the record of the next Save.
func (s *state) recordOf(save raft.Save) record {
	p := positionOf(save.Snapshot)
	held, _ := s.holds(p)
	held = held && (save.TruncateFrom == 0 || save.TruncateFrom > p.index)
	return record{save, p.index != 0 && !held}
}

// holds reports whether the entry at p's index has p's term, if that is known.
func (s *state) holds(p position) (held, known bool) {
	if p.index > s.last.index {
		return false, true
	}
	k := s.termOf(p.index)
	if k < 0 || s.terms[k].term == 0 {
		return false, false
	}
	return s.terms[k].term == p.term, true
}

// termOf returns which of the terms an index is in, -1 if that is not known any more.
func (s *state) termOf(i raft.Index) int {
	k := len(s.terms) - 1
	for k >= 0 && s.terms[k].index > i {
		k--
	}
	return k
}

// save judges a record and carries it out.
func (s *state) save(r record) error {
	if err := s.advance(r.Term, r.VotedFor, r.TruncateFrom); err != nil {
		return err
	}
	if r.Snapshot.Index != 0 {
		s.hasVersion = s.hasVersion || r.Snapshot.Configuration.Version > 0
		if err := s.install(positionOf(r.Snapshot), r.empties); err != nil {
			return err
		}
	}
	for _, e := range r.Entries {
		if err := s.add(e); err != nil {
			return err
		}
	}
	return nil
}

// advance carries out a Save's term, vote and truncation. A term that goes back or a vote
// that changes within a term would let a server vote twice (§5.2). What a snapshot covers is
// committed and never truncated.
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
		s.truncate(truncateFrom - 1)
	}
	return nil
}

// leaveCluster lets the next Save have any term that the entries allow.
func (s *state) leaveCluster() { s.term, s.vote = 0, "" }

// truncate makes last the end of the log.
func (s *state) truncate(last raft.Index) {
	s.terms = s.terms[:max(s.termOf(last), 0)+1]
	if last == s.snapshot.index {
		s.terms[0] = s.snapshot
	} else if last < s.terms[0].index {
		s.terms[0] = position{index: last}
	}
	s.last = position{last, s.terms[len(s.terms)-1].term}
}

// learnLastTerm takes the term of the last entry from a segment's header if it is unknown.
func (s *state) learnLastTerm(last position) {
	if s.last.index == last.index && s.last.term == 0 {
		s.last, s.terms[0] = last, last
	}
}

// install carries out a snapshot.
func (s *state) install(p position, empties bool) error {
	held, known := s.holds(p)
	switch {
	case p.term == 0 || p.index > raft.MaxIndex:
		return fmt.Errorf("a snapshot cannot end with %v", p)
	case p.index <= s.snapshot.index || p.term < s.snapshot.term:
		return fmt.Errorf("snapshot %v is not newer than the current snapshot %v", p, s.snapshot)
	case p.term > s.term:
		return fmt.Errorf("snapshot %v is newer than currentTerm %d", p, s.term)
	case known && held == empties:
		return fmt.Errorf("snapshot %v empties the log: %v; the log holds its last entry: %v", p, empties, held)
	}
	s.snapshot = p
	if empties {
		s.last, s.terms = p, []position{p}
		return nil
	}
	if s.last.index == p.index {
		s.last = p
	}
	// The terms before p are not needed any more.
	s.terms = slices.Delete(s.terms, 0, max(s.termOf(p.index), 0))
	return nil
}

// add appends an entry. Its index is the next one, its term not older than the
// entry before it and not newer than currentTerm (§5.3).
func (s *state) add(e raft.Entry) error {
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
	case e.Kind == raft.EntryConfiguration:
		c, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			return fmt.Errorf("entry %v: %w", e, err)
		}
		s.hasVersion = s.hasVersion || c.Version > 0
	}
	s.last = position{e.Index, e.Term}
	if e.Term != s.terms[len(s.terms)-1].term {
		s.terms = append(s.terms, s.last)
	}
	return nil
}
