package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"dbdb/raft"
)

// director looks for a script that leads to what the nodes logged, and to nothing else.
type director struct {
	Election
	notes map[string]string // on commands of the opening
	now   *take             // what the script leads to until now
	lost  []Line            // what nothing leads to
}

// Script returns the election as a script, with the lines of the nodes as comments. Its end says whether
// the decisions were the same.
func (e Election) Script() string {
	e.lines = slices.Clone(e.lines) // some may be lost
	d := &director{Election: e, notes: map[string]string{}}
	d.now = d.perform(d.opening())
	for d.improve() {
	}
	end := prepared("settle; heartbeat n%d; settle", d.winner)
	if t := d.perform(d.now.script, end...); len(t.extra) == len(d.now.extra) { // else messages stay under way
		d.now = t
	}
	return d.narrate()
}

// opening lets the old leader lead, with logs that differ as those of the nodes, and then loses it.
func (d *director) opening() []string {
	script := prepared("cluster %d pre-vote check-quorum term=%d; timeout n%d; settle; set n%[3]d k=1; settle; heartbeat n%[3]d; settle",
		len(d.nodes), max(d.before, 2)-1, d.leader)
	script = append(script, d.differentLogs()...)
	if d.isHandover() {
		return script
	}
	for _, follower := range d.followers() { // an election timeout passes: they no longer count on the leader
		script = append(script, prepared("tick %s 15", follower)...)
	}
	for k, lines := range d.lines {
		note := "%s started again later, so its process had ended."
		if len(lines) == 0 {
			note = "%s has told nothing since. It may have been down, or cut off: here, it crashes."
		}
		if d.isSilent(k) && (k+1 == d.leader || d.isMajorityHeard()) || len(lines) > 0 && lines[0].isStart() {
			command := fmt.Sprintf("crash n%d killed", k+1)
			script, d.notes[command] = append(script, command), fmt.Sprintf(note, d.nodes[k])
		}
	}
	return script
}

// isHandover reports whether the old leader chose the new one.
func (d *director) isHandover() bool {
	return slices.ContainsFunc(d.lines, func(lines []Line) bool {
		return len(lines) > 0 && (lines[0].rule() == raft.RuleTransfer || lines[0].rule() == raft.RuleCampaign)
	})
}

// isSilent reports whether a server has no lines, and no other one voted for it or follows it.
func (d *director) isSilent(k int) bool {
	return len(d.lines[k]) == 0 && !slices.ContainsFunc(slices.Concat(d.lines...), func(l Line) bool { return l.Peer == d.nodes[k] })
}

// isMajorityHeard reports whether the election needed no silent server. Else some of them voted, and
// the report was made before they told so.
func (d *director) isMajorityHeard() bool {
	heard := 0
	for k := range d.nodes {
		if !d.isSilent(k) {
			heard++
		}
	}
	return 2*heard > len(d.nodes)
}

// prepared returns commands that the page passes over.
func prepared(format string, args ...any) []string {
	return strings.Split(strings.ReplaceAll(fmt.Sprintf(format, args...), ";", " quietly;")+" quietly", "; ")
}

func (d *director) followers() (names []string) {
	for k := range d.nodes {
		if k+1 != d.leader {
			names = append(names, fmt.Sprintf("n%d", k+1))
		}
	}
	return names
}

// logEnds is where the log of each server ended before the election, or 0@0 if no line says it.
func (d *director) logEnds() []logEnd {
	ends := make([]logEnd, len(d.nodes))
	for k, lines := range d.lines {
		if i := slices.IndexFunc(lines, func(l Line) bool { return l.Last != "" }); i >= 0 && lines[i].logEnd().term <= d.before {
			ends[k] = lines[i].logEnd()
		}
	}
	return ends
}

// differentLogs writes an entry for each different end of a log, to the servers whose logs go so far.
func (d *director) differentLogs() (script []string) {
	ends := d.logEnds()
	different := slices.Compact(slices.SortedFunc(slices.Values(ends), compareLogs))
	different = slices.DeleteFunc(different, func(end logEnd) bool { return end == logEnd{} })
	for i := 1; i < len(different); i++ {
		script = append(script, prepared("set n%d k=%d", d.leader, i+1)...)
		for k, end := range ends {
			if k+1 != d.leader && compareLogs(end, different[i]) >= 0 {
				script = append(script, prepared("deliver AppendEntries n%d->n%d", d.leader, k+1)...)
			}
		}
		script = append(script, prepared("deliver AppendEntriesReply ->n%d; drop AppendEntries n%[1]d->", d.leader)...)
	}
	return script
}

// improve adds commands that lead to the next line of a node, the oldest if possible. If they also lead to
// decisions that no node logged, the next line of another node may do better. A line that nothing leads to
// is lost.
func (d *director) improve() bool {
	var next []Line
	for k, lines := range d.lines {
		if d.now.next[k] < len(lines) {
			next = append(next, lines[d.now.next[k]])
		}
	}
	if len(next) == 0 {
		return false
	}
	when := func(l Line) int64 {
		if l.rule() == raft.RuleHigherTerm {
			return math.MaxInt64 // an old leader learns it last, whatever its clock says
		}
		return l.At
	}
	slices.SortFunc(next, func(a, b Line) int { return cmp.Compare(when(a), when(b)) })
	var best *take
	for _, l := range next {
		if t := d.leadTo(l); t != nil && (best == nil || t.surprises() < best.surprises()) {
			best = t
		}
		if best != nil && len(best.extra) == len(d.now.extra) {
			break
		}
	}
	if best != nil {
		d.now = best
		d.replicate()
		return true
	}
	k := d.number(next[0].Node) - 1
	d.lines[k] = slices.Concat(d.lines[k][:d.now.next[k]], d.lines[k][d.now.next[k]+1:])
	d.lost = append(d.lost, next[0])
	return true
}

// replicate gives the first entry of the new leader to the servers that follow it. In a cluster, that takes
// a millisecond.
func (d *director) replicate() {
	followers := []string{""} // all at once, or else one after the other
	for k, lines := range d.lines {
		if slices.ContainsFunc(lines[:d.now.next[k]], func(l Line) bool { return l.follows() && l.Term == d.Term }) {
			followers = append(followers, fmt.Sprintf("n%d", k+1))
		}
	}
	for _, follower := range followers {
		t := d.perform(d.now.script, prepared("deliver AppendEntries n%d->%s term=%d; deliver AppendEntriesReply %[2]s->n%[1]d term=%[3]d; expire AppendEntries n%[1]d->%[2]s",
			d.winner, follower, d.Term)...)
		if t.repeated() == d.now.repeated() && t.surprises() == d.now.surprises() { // a line about it has its own step
			d.now = t
		}
	}
}

// leadTo adds the cause of a line that has the fewest surprises. It returns nil if there is none.
func (d *director) leadTo(l Line) (best *take) {
	for _, commands := range d.causesOf(l) {
		t := d.perform(d.now.script, commands...)
		if t.repeated() > d.now.repeated() && (best == nil || t.surprises() < best.surprises()) {
			best = t
		}
		if best != nil && best.surprises() == d.now.surprises() {
			break
		}
	}
	return best
}

// narrate writes the script, with the lines that each command has led to above it.
func (d *director) narrate() string {
	var b strings.Builder
	b.WriteString(d.introduction())
	for k, command := range d.now.script {
		if note := d.notes[command]; note != "" {
			fmt.Fprintf(&b, "# %s\n", note)
			delete(d.notes, command) // it may crash again
		}
		for n, l := range d.now.led[k] {
			if n > 0 {
				fmt.Fprintln(&b, "#")
			}
			fmt.Fprintf(&b, "# %s\n", l)
		}
		fmt.Fprintln(&b, command)
	}
	fmt.Fprintf(&b, "# %s\n#\n# %s\n", d.verdict(), strings.TrimSpace(d.whyThisOne()))
	return b.String()
}

// introduction has a first line, which is also on the card of the election, and a paragraph.
func (d *director) introduction() string {
	text := fmt.Sprintf("# Until %s, %s led term %d of your cluster.\n#\n# ", d.begun.Format("2 January at 15:04:05"), d.nodes[d.leader-1], d.before)
	for k, name := range d.nodes {
		if name != fmt.Sprintf("node%d", k+1) {
			text += fmt.Sprintf("n%d is %s. ", k+1, name)
		}
	}
	if lines := d.lines[d.leader-1]; len(lines) > 0 && !lines[0].isStart() && lines[0].rule() != raft.RuleTransfer {
		text += fmt.Sprintf("%s hung, or was cut off: what the others sent reached it later. ", d.nodes[d.leader-1])
		d.notes[fmt.Sprintf("heartbeat n%d", d.leader)] = d.nodes[d.leader-1] + " works again, and does not know yet that it leads no more."
	}
	if !d.isHandover() {
		text += fmt.Sprintf("The others have not heard from %s for an election timeout. ", d.nodes[d.leader-1])
	}
	return text + "The logs and votes until here are made up: k=1 stands for your keys and values.\n"
}

// whyThisOne says why this server leads now, and none of the others.
func (d *director) whyThisOne() (text string) {
	var voters []string
	for _, l := range slices.Concat(d.lines...) {
		if l.rule() == raft.RuleVoteGranted && l.Term == d.Term && d.number(l.Peer) == d.winner {
			voters = append(voters, l.Node)
		}
	}
	if len(voters) > 0 {
		text = fmt.Sprintf("%s voted for %s, and a majority decides. ", strings.Join(voters, ", "), d.nodes[d.winner-1])
	}
	if d.isHandover() {
		return text // the title says who chose
	}
	text += "Whose timer runs out first is chance. "
	ends := d.logEnds()
	for k, end := range ends {
		if k+1 != d.leader && d.winner > 0 && end != (logEnd{}) && compareLogs(end, ends[d.winner-1]) < 0 {
			text += fmt.Sprintf("%s lacked entries, so %s would not have voted for it. ", d.nodes[k], d.nodes[d.winner-1])
		}
	}
	return text
}

// verdict says what was compared, and what could not be.
func (d *director) verdict() string {
	text := fmt.Sprintf("✓ Your servers logged %d decisions. The servers here made the same ones, by the same rules.", d.now.decisions())
	if len(d.lost)+len(d.now.extra) > 0 {
		text = fmt.Sprintf("%d decisions were the same as in your cluster.", d.now.decisions())
	}
	var lost []string
	for _, l := range d.lost {
		lost = append(lost, "“"+l.Text+"”")
	}
	for _, part := range []struct {
		name string
		what []string
	}{{"Only your servers", lost}, {"Only the servers here", d.now.extra}, {"Not compared, as no log has it", d.now.unknown}} {
		if more := len(part.what) - 3; more > 1 { // one difference leads to others
			part.what = append(part.what[:3:3], fmt.Sprintf("and %d more", more))
		}
		if len(part.what) > 0 {
			text += " " + part.name + ": " + strings.Join(part.what, ", ") + "."
		}
	}
	return text
}
