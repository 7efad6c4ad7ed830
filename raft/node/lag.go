package node

import (
	"slices"
	"time"

	"dbdb/raft"
)

// This file finds out whether a server applies entries too late to serve reads.
//
// A read waits until the server has applied the leader's commit index. The number of missing entries
// does not say how long that takes: 5,000 small entries may need 50 ms, while 50 large ones need a
// minute on a slow link. So the server treats each commit index that it hears like a read, and checks
// whether it applies that index before the read would time out.

// lagMeter follows the leader's recent commit indexes until this server has applied them.
type lagMeter struct {
	timeout   time.Duration // how long a read may wait
	pending   []commitMark  // not applied yet, in rising order of both index and time
	currentAt time.Time     // the time of the newest mark that was applied, or zero if there is none
}

// commitMark says that the leader had committed up to an index at a time.
type commitMark struct {
	index raft.Index
	at    time.Time
}

// hear records the leader's present commit index.
func (m *lagMeter) hear(commit raft.Index, now time.Time) {
	// The new mark replaces older marks that would be applied no sooner.
	for len(m.pending) > 0 && m.pending[len(m.pending)-1].index >= commit {
		m.pending = m.pending[:len(m.pending)-1]
	}
	m.pending = append(m.pending, commitMark{commit, now})
}

// advance drops the marks that are applied, or that have waited too long to matter.
func (m *lagMeter) advance(applied raft.Index, now time.Time) {
	dropped := 0
	for _, mark := range m.pending {
		if mark.index <= applied {
			m.currentAt = mark.at
		} else if now.Sub(mark.at) <= m.timeout {
			break
		}
		dropped++
	}
	m.pending = slices.Delete(m.pending, 0, dropped)
}

// isCurrent reports whether the server has applied a commit index that it heard within the timeout.
func (m *lagMeter) isCurrent(now time.Time) bool { return now.Sub(m.currentAt) <= m.timeout }
