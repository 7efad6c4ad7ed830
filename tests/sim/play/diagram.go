package play

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file plays a script, and turns its commands and their events into the rows of a sequence diagram.
// lanes.go lays the rows out as text.

// Draw plays a script and draws it. The final logs and the failed check, if any, follow the diagram. With
// recovery, all faults end after the script, and the cluster must become available again.
func (s Script) Draw(withRecovery bool) (diagram string, f *sim.Failure) {
	return s.draw(&Player{}, withRecovery, maxRowsOfALesson, nil)
}

// DrawLanes is like Draw with recovery. If promisesOnly is set, it skips the checks of rules inside a server
// (see Player.PromisesOnly).
func (s Script) DrawLanes(promisesOnly bool) (diagram string, f *sim.Failure) {
	return s.draw(&Player{PromisesOnly: promisesOnly}, WithRecovery, maxRowsOfALesson, nil)
}

// These constants limit the rows of one step, because servers with a bug may never stop sending. A lesson may
// have a long step on purpose, while a counterexample must fit on a few screens.
const (
	maxRowsOfALesson         = 400
	maxRowsOfACounterexample = 50
)

// draw draws a script. notes has the corrections and the remarks for some events, by their numbers (see findings.go).
func (s Script) draw(p *Player, withRecovery bool, maxRows int, notes map[int]note) (diagram string, f *sim.Failure) {
	if !s.startsWithCluster() {
		return noCluster + "\n", nil
	}
	clusterCommand, commands := s[0], s[1:]
	d := &drawing{title: clusterCommand, notes: notes, player: p}
	p.Watch = d.watch
	output := p.Do(clusterCommand)
	if p.Stage == nil { // The "cluster" command is invalid, and the output says why.
		return output + "\n", nil
	}
	text := Legend + "\n\n"
	if strings.Contains(clusterCommand, "term=") { // The script may have set initial logs, which the reader needs.
		text += p.Stage.Logs() + "\n"
	}
	for _, line := range commands {
		if p.failed() {
			break
		}
		d.begin(line)
		firstRow := len(d.rows)
		output := p.Do(line)
		if strings.HasPrefix(output, errorPrefix) {
			d.drawCommand()
			d.addRow(Row{Text: output})
		}
		d.abridge(firstRow, maxRows)
	}
	text += d.finish() + "\n" + p.Stage.Logs()
	if p.audits {
		text += "\n" + p.Stage.Status()
	}
	if p.audits && len(commands) == 0 { // A story without steps has nothing to draw.
		text = paragraph(clusterCommand) + "\n"
	}
	failedInScript := p.failed()
	f = p.end(withRecovery)
	if f != nil {
		when := choose(failedInScript, "", "when all faults end: ")
		verdict := fmt.Sprintf("CHECK FAILED: %s%s: %s", when, f.Check, firstLine(f.Detail))
		if p.audits && !failedInScript {
			text += p.Stage.FailedRecovery()
		}
		text += "\n" + paragraph(verdict) + "\n"
	}
	return text, f
}

// Legend explains a diagram.
const Legend = `│ follower  ┆ candidate  ┃ leader, nothing: down  ├──▶│ arrives  ├──╳│ is lost  ○ sends  ▪ saves
F3 L3 C3 P3: a follower, leader, candidate or pre-candidate of term 3 does what the row says
` + sim.MessageLegend + `
In the logs, a number is an entry's term.  1.: known to be committed  [1]: replaced by a snapshot`

// drawing turns the commands of a script, and the events that they cause, into a Diagram.
type drawing struct {
	Diagram
	title        string // the script's first command
	undrawn      string // the current command, or "" once it has a row
	commandCount int    // the number of commands so far, not counting the title

	player    *Player
	notes     map[int]note // see draw
	events    int          // the number of events so far
	hasFailed bool         // whether a check has failed, after which the servers do nothing
}

// begin is called before each command but the first.
func (d *drawing) begin(command string) {
	d.drawCommand()
	d.readRoles()
	d.commandCount++
	d.undrawn = command
}

// abridge omits the middle of the step that begins at firstRow, if the step has more than maxRows rows. The
// beginning shows what goes wrong, and the end shows how a check fails. A remark stays, with the row above it.
func (d *drawing) abridge(firstRow, maxRows int) {
	if len(d.rows)-firstRow <= maxRows {
		return
	}
	endRows := maxRows / 5
	from := firstRow + maxRows - endRows - 1
	to := len(d.rows) - endRows
	var middle []drawnRow
	omitted := 0
	for k := from; k <= to; k++ {
		if k < to && d.rows[k].Mark != MarkNote && d.rows[k+1].Mark != MarkNote {
			omitted++
			continue
		}
		if omitted > 0 {
			middle = append(middle, drawnRow{Row: Row{Text: fmt.Sprintf("… %d rows are omitted", omitted)}})
			omitted = 0
		}
		middle = append(middle, d.rows[k])
	}
	d.rows = slices.Replace(d.rows, from, to+1, middle...)
}

// drawCommand draws the current command in a row of its own, unless the command has been drawn already.
func (d *drawing) drawCommand() {
	if d.undrawn != "" {
		d.addRow(Row{Text: d.undrawn})
	}
}

// watch draws an event, and then updates the lane of its server. The events of the "cluster" command only
// set up the lanes.
func (d *drawing) watch(e sim.StageEvent) {
	d.nameLane(e.At)
	d.nameLane(e.Peer)
	d.events++
	note := d.notes[d.events]
	isSetup := d.commandCount == 0
	if !isSetup && !d.hasFailed {
		e.Text = cmp.Or(note.trueText, e.Text)
		d.drawEvent(e)
		for _, remark := range note.remarks {
			d.addRemark(e.At.Number, remark)
		}
	}
	if e.At.Number == noServer {
		return
	}
	lane := &d.Lanes[e.At.Number-1]
	switch e.Kind {
	case sim.Transition:
		lane.Up = true
		lane.State = e.Event.State
	case sim.Started:
		lane.Up = true
		lane.State = raft.Follower
	case sim.Crashed:
		lane.Up = false
	}
}

// readRoles gives each lane the real role of its server. A server may change its role after it has reported a
// rule, or without reporting one.
func (d *drawing) readRoles() {
	stage := d.player.Stage
	for k := range min(len(d.Lanes), stage.Servers()) {
		d.Lanes[k].State = stage.Server(k + 1).State
	}
}

// addRemark adds a row that points at the row above, in the lane of a server or in no lane.
func (d *drawing) addRemark(server int, text string) {
	d.addRow(Row{Margin: "  >>>", At: server, Mark: MarkNote, Text: text})
}

// nameLane makes sure that a server has a lane with its name.
func (d *drawing) nameLane(server sim.ServerRef) {
	if server.Number == noServer {
		return
	}
	for len(d.Lanes) < server.Number {
		d.Lanes = append(d.Lanes, Lane{})
	}
	d.Lanes[server.Number-1].Name = server.Name
}

// drawEvent adds the rows of an event. An arrow replaces the command that delivered or lost its message.
func (d *drawing) drawEvent(e sim.StageEvent) {
	if e.Kind != sim.Transition {
		d.readRoles()
	}
	switch e.Kind {
	case sim.Broken:
		d.hasFailed = true
		d.drawCommand()
		d.addRemark(noServer, "THE CHECK FAILS HERE")
		return
	case sim.Received:
		d.addRow(Row{From: e.Peer.Number, To: e.At.Number, Text: e.Label + " " + e.Text})
		return
	case sim.Lost:
		d.addRow(Row{From: e.At.Number, To: e.Peer.Number, Lost: true, Text: e.Label + " " + e.Text})
		return
	}
	d.drawCommand()
	r := Row{At: e.At.Number, Text: e.Text}
	switch e.Kind {
	case sim.Sent:
		r.Mark = MarkSent
		r.Text = e.Label + " " + e.Text
		r.receivers = []string{e.Peer.Name}
		merged := d.mergeWithRowAbove(r)
		if merged {
			return
		}
	case sim.Transition:
		r.Mark = RoleMark(e.Event)
		r.Text += "  [" + string(e.Event.Rule) + "]"
	case sim.Saved:
		r.Mark = MarkSaved
	case sim.Crashed:
		r.Mark = MarkCrashed
	case sim.Started, sim.Told, sim.Noted:
		r.Mark = MarkOther
	}
	d.addRow(r)
}

// mergeWithRowAbove adds the receiver of a message to the last row, if that row sends the same message
// to other servers. It reports whether it did.
func (d *drawing) mergeWithRowAbove(r Row) bool {
	if len(d.rows) == 0 {
		return false
	}
	above := &d.rows[len(d.rows)-1]
	isSameMessage := above.At == r.At && above.Mark == MarkSent && above.Text == r.Text
	isRepeated := slices.Contains(above.receivers, r.receivers[0]) // A second copy gets its own row.
	if !isSameMessage || isRepeated {
		return false
	}
	above.receivers = append(above.receivers, r.receivers...)
	return true
}

// addRow adds a row, after which the current command counts as drawn. The first row of a command has the
// command's number in its margin.
func (d *drawing) addRow(r Row) {
	if d.undrawn != "" {
		r.Margin = fmt.Sprintf("%3d", d.commandCount)
		d.undrawn = ""
	}
	d.Add(r)
}

// finish draws the last command if it has no row yet, and returns the title and the diagram. It adds the receivers
// to each sent message, or "all" if they are all other servers and their list is long.
func (d *drawing) finish() string {
	const longList = 3
	d.drawCommand()
	otherServers := len(d.Lanes) - 1
	for k := range d.rows {
		r := &d.rows[k]
		switch count := len(r.receivers); {
		case count == otherServers && count >= longList:
			r.Text += "  → all"
		case count > 0:
			r.Text += "  → " + strings.Join(r.receivers, ", ")
		}
	}
	return paragraph(d.title) + "\n\n" + d.Diagram.String()
}
