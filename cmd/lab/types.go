package lab

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// These types have the same fields as the servers' types.
type (
	// State is a server's persistent state.
	State struct {
		CurrentTerm int
		VotedFor    string
		Log         Log
	}
	// Log is a snapshot, and the entries that follow it.
	Log struct {
		Snapshot Snapshot
		Entries  []Entry
	}
	// Snapshot replaces the first entries of a log.
	Snapshot struct {
		LastIncludedIndex int
		LastIncludedTerm  int
		Members           []Member
		Values            map[string]string
	}
	// Entry has a command, or a list of members, or neither.
	Entry struct {
		Index, Term int
		Command     Command
		Members     []Member
	}
	// Command is a client's request.
	Command struct{ Op, Key, Value string }
	// Member is a server of the cluster.
	Member struct{ ID, Addr, Incarnation string }
)

// The methods that a server may call.
const (
	requestVote     = "RequestVote"
	appendEntries   = "AppendEntries"
	installSnapshot = "InstallSnapshot"
	propose         = "Propose"
	addServer       = "AddServer"
)

// request has the arguments of the paper's three RPCs.
type request struct {
	method                    string
	Term                      int
	CandidateID, LeaderID     string
	LastLogIndex, LastLogTerm int
	PrevLogIndex, PrevLogTerm int
	Entries                   []Entry
	LeaderCommit              int
	Snapshot                  Snapshot
}

func (r request) previous() entryID { return entryID{r.PrevLogIndex, r.PrevLogTerm} }

// lastNew is Figure 2's "index of last new entry".
func (r request) lastNew() int { return r.PrevLogIndex + len(r.Entries) }

// reply has the results of the paper's three RPCs.
type reply struct {
	Term                 int
	VoteGranted, Success bool
}

// All values share one gob stream, because the first value of each type is expensive.
var (
	streamMu sync.Mutex
	stream   bytes.Buffer
	encoder  = gob.NewEncoder(&stream)
	decoder  = gob.NewDecoder(&stream)
)

// transmit copies a value as net/rpc does. It matches exported fields by name, and leaves out zero values.
func transmit(from, to any) error {
	streamMu.Lock()
	defer streamMu.Unlock()
	err := encoder.Encode(from)
	if err != nil {
		return err
	}
	return decoder.Decode(to)
}

// Convert copies a value between a server's type and the lab's type.
func Convert[To, From any](from From) To {
	var to To
	err := transmit(from, &to)
	if err != nil {
		panic(fmt.Sprintf("the fields of %T must keep their names and types: %v", from, err))
	}
	return to
}

// entryID identifies an entry in all logs.
type entryID struct{ index, term int }

func (e Entry) id() entryID      { return entryID{e.Index, e.Term} }
func (s Snapshot) last() entryID { return entryID{s.LastIncludedIndex, s.LastIncludedTerm} }

func (e Entry) equals(other Entry) bool {
	return e.id() == other.id() && e.Command == other.Command && slices.Equal(e.Members, other.Members)
}

func (l Log) last() entryID { return l.idAt(l.Snapshot.LastIncludedIndex + len(l.Entries)) }

func (l Log) entry(index int) Entry { return l.Entries[index-l.Snapshot.LastIncludedIndex-1] }

func (l Log) idAt(index int) entryID {
	if index == l.Snapshot.LastIncludedIndex {
		return l.Snapshot.last()
	}
	return l.entry(index).id()
}

// idNear returns the entry at an index, or the nearest entry that the log has.
func (l Log) idNear(index int) entryID {
	return l.idAt(max(l.Snapshot.LastIncludedIndex, min(index, l.last().index)))
}

// has assumes that the snapshot has every earlier entry. checkSnapshot verifies the snapshot.
func (l Log) has(id entryID) bool {
	if id.index < l.Snapshot.LastIncludedIndex {
		return true
	}
	return id.index <= l.last().index && l.idAt(id.index) == id
}

// conflictsWith reports whether the log has another entry at the same index.
func (l Log) conflictsWith(id entryID) bool { return id.index <= l.last().index && !l.has(id) }

func (l Log) members() []Member {
	for _, entry := range slices.Backward(l.Entries) {
		if len(entry.Members) > 0 {
			return entry.Members
		}
	}
	return l.Snapshot.Members
}

func (id entryID) String() string { return fmt.Sprintf("%d@%d", id.index, id.term) }
func (m Member) String() string   { return m.ID }

func (c Command) String() string {
	value := strings.TrimSpace(c.Value)
	if c.Op == "get" || c.Op == "del" {
		value = "(request " + value + ")"
	}
	return strings.TrimSpace(c.Op + " " + c.Key + " " + value)
}

func (s State) String() string {
	return fmt.Sprintf("term %d, votedFor %q, log %v", s.CurrentTerm, s.VotedFor, s.Log)
}

// String shows the snapshot, and the first and the last entry of each run of one term.
func (l Log) String() string {
	var parts []string
	if l.Snapshot.LastIncludedIndex > 0 {
		parts = append(parts, fmt.Sprint("snapshot:", l.Snapshot.last()))
	}
	var first, previous entryID
	for i, entry := range l.Entries {
		if i > 0 && entry.id() == (entryID{previous.index + 1, previous.term}) {
			parts[len(parts)-1] = fmt.Sprintf("%v..%v", first, entry.id())
		} else {
			first = entry.id()
			parts = append(parts, first.String())
		}
		previous = entry.id()
	}
	return fmt.Sprint(parts)
}

func (r request) String() string {
	switch r.method {
	case requestVote:
		return fmt.Sprintf("RequestVote{Term:%d LastLog:%d@%d}", r.Term, r.LastLogIndex, r.LastLogTerm)
	case appendEntries:
		return fmt.Sprintf("AppendEntries{Term:%d PrevLog:%d@%d Entries:%v LeaderCommit:%d}",
			r.Term, r.PrevLogIndex, r.PrevLogTerm, Log{Entries: r.Entries}, r.LeaderCommit)
	}
	return fmt.Sprintf("InstallSnapshot{Term:%d LastIncluded:%v}", r.Term, r.Snapshot.last())
}
