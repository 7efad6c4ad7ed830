package typedlogs

import (
	"fmt"
	"slices"
)

// This file rejects a log that breaks a rule of Raft, alone or together with one other log. Logs that pass may still be
// impossible as a whole, which origin.go decides.

// checkRules returns an error that names the first rule that a server's log breaks, alone or together with one of the
// other logs. firstIndex is the index of the first typed entries.
func checkRules(s Server, others []Server, firstIndex int) error {
	if err := checkTermsNeverFall(s.Log); err != nil {
		return err
	}
	for _, other := range others {
		if err := checkCommandsAgree(s, other, firstIndex); err != nil {
			return err
		}
		if err := checkLogMatching(s.Log, other); err != nil {
			return err
		}
		if err := checkOneLeaderPerTerm(s.Log, other); err != nil {
			return err
		}
	}
	return nil
}

func checkTermsNeverFall(log Log) error {
	for k := 1; k < len(log); k++ {
		if log[k] < log[k-1] {
			return fmt.Errorf("the term falls from %d to %d at index %d. Terms never fall along a log: "+
				"a leader appends entries of its own term, and has none of a later term", log[k-1], log[k], k+1)
		}
	}
	return nil
}

// checkCommandsAgree compares the commands in the common prefix of two logs, wherever both servers have a typed command.
func checkCommandsAgree(s, other Server, firstIndex int) error {
	omitted := firstIndex - 1 // Log holds the entries before the first index, but the field entries does not.
	sharedTyped := s.Log.commonPrefixLen(other.Log) - omitted
	for k := range min(len(s.entries), len(other.entries), sharedTyped) {
		own, theirs := s.entries[k].command, other.entries[k].command
		if own != "" && theirs != "" && own != theirs {
			index := firstIndex + k
			return fmt.Errorf("index %d of term %d holds %q here, but %q in line %d. These logs cannot occur, "+
				"because that breaks Log Matching: a leader creates at most one entry at an index in its term (§5.3)",
				index, s.Log[index-1], own, theirs, other.line)
		}
	}
	return nil
}

// checkLogMatching rejects logs that agree again after they have diverged, as 1 1 3 and 1 2 3 do.
func checkLogMatching(log Log, other Server) error {
	shared := log.commonPrefixLen(other.Log)
	for k := shared; k < min(len(log), len(other.Log)); k++ {
		if log[k] == other.Log[k] {
			return fmt.Errorf("this log and line %d both have term %d at index %d, but differ at index %d. "+
				"That breaks Log Matching: logs that share an entry are identical up to that entry (§5.3)",
				other.line, log[k], k+1, shared+1)
		}
	}
	return nil
}

// checkOneLeaderPerTerm rejects logs that both have some term after they have diverged, as 1 2 and 1 1 2 do.
// All entries of a term come from one leader, so the term begins at the same index in every log.
func checkOneLeaderPerTerm(log Log, other Server) error {
	shared := log.commonPrefixLen(other.Log)
	for _, term := range log[shared:] {
		if slices.Contains(other.Log[shared:], term) {
			here, there := slices.Index(log, term)+1, slices.Index(other.Log, term)+1
			return fmt.Errorf("term %d begins at index %d here, but at index %d in line %d. "+
				"That takes two leaders of one term, which Election Safety forbids (§5.2)",
				term, here, there, other.line)
		}
	}
	return nil
}
