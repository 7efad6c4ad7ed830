package explore

import (
	"fmt"
	"slices"
	"strings"
)

// path returns the transitions that led the search to a state, and then t.
func (x *explorer) path(state int, t transition) []transition {
	path := []transition{t}
	for state != 0 {
		before := int(x.visited[state].before)
		next := x.next(x.visited[before].cluster)
		k := slices.IndexFunc(next, func(t transition) bool { return t.cluster == x.visited[state].cluster })
		path, state = append(path, next[k]), before
	}
	slices.Reverse(path)
	return path
}

// script writes a path from the first state in the language of tests/scripts.
func (x *explorer) script(path []transition) string {
	l := x.level
	first := fmt.Sprintf("cluster %d", l.Voters)
	if l.Spares > 0 {
		first += fmt.Sprintf(" spares=%d", l.Spares)
	}
	if l.PreVote {
		first += " pre-vote"
	}
	w := &writer{explorer: x, lines: []string{first}}
	for _, id := range ids[:l.servers()] {
		if l.Crashes > 0 {
			w.write("slow %s log", id)
		}
	}
	before := x.first()
	for _, t := range path {
		w.event(t.event)
		for _, n := range x.outcomes[input{before.servers[t.place], t.event}].sent {
			m := x.messages.all[n]
			w.sent = append(w.sent, x.letter(*m))
			if m.isAwaited() && !slices.Contains(t.messages[:], n) {
				w.giveUp(m)
			}
		}
		before = t.cluster
	}
	return strings.Join(w.lines, separator) + "\n----\n"
}

const separator = "\n----\n\n"

type writer struct {
	*explorer
	lines []string
	sent  []letter // all messages that a script can deliver, also those that the path loses
	// givenUp has the requests that each leader has given up. It matters when the leader sends its next
	// heartbeat, so the script has it there.
	givenUp [maxServers][]string
}

// letter is a message in the words of a script, such as "RequestVote n1->n2 term=2".
type letter struct {
	message
	text   string
	number uint32 // of the message if it were neither held nor abandoned
}

func (x *explorer) letter(m message) letter {
	name, term := m.describe()
	l := letter{message: m, text: fmt.Sprintf("%s %s->%s term=%d", name, ids[m.from], ids[m.to], term)}
	m.held, m.abandoned = false, false
	l.number = x.messageNumber(&m)
	return l
}

func (w *writer) write(format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf(format, args...))
}

func (w *writer) event(e event) {
	id := ids[e.place]
	switch e.kind {
	case timeout:
		w.write("timeout %s", id)
	case heartbeat:
		w.lines = append(w.lines, w.givenUp[e.place]...)
		w.givenUp[e.place] = nil
		w.write("heartbeat %s", id)
	case propose:
		w.write("set %s x=%d", id, len(w.lines))
	case add:
		w.write("add %s at %s", ids[e.about], id)
	case remove:
		w.write("remove %s at %s", ids[e.about], id)
	case synced:
		w.write("sync %s", id)
		for k := range w.sent {
			w.sent[k].held = w.sent[k].held && ids[w.sent[k].from] != id
		}
	case crash:
		w.write("crash %s", id)
		w.write("start %s", id)
		w.sent = slices.DeleteFunc(w.sent, func(l letter) bool {
			return l.held && ids[l.from] == id || !l.held && l.isReply && ids[l.to] == id
		})
	case deliver:
		w.deliver(w.messages.all[e.about])
	case expire:
		w.giveUp(w.messages.all[e.about])
	case ask:
		w.write("get %s x", id)
	case answer:
		w.write("deliver ReadIndex %s->%s", ids[e.about], id)
	}
}

func (w *writer) giveUp(m *message) {
	line := fmt.Sprintf("expire AppendEntries %s->%s", ids[m.caller()], ids[m.peer()])
	if all := &w.givenUp[m.caller()]; !slices.Contains(*all, line) {
		*all = append(*all, line)
	}
}

// deliver finds the message among those with the same text. A caller waits for the newest.
func (w *writer) deliver(m *message) {
	this := w.letter(*m)
	at, nth, all := 0, 0, 0
	for k, l := range w.sent {
		if l.held || l.text != this.text {
			continue
		}
		all++
		if l.number == this.number && (nth == 0 || !m.abandoned) {
			at, nth = k, all
		}
	}
	if all > 1 {
		this.text += fmt.Sprintf(" nth=%d", nth)
	}
	w.write("deliver %s", this.text)
	w.sent = slices.Delete(w.sent, at, at+1)
}
