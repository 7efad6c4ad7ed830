package play

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// Draw plays a script and draws it, with the logs and the failed check at its end. With recover, all
// faults then end, and the cluster must recover.
func (s Script) Draw(recover bool) (diagram string, f *sim.Failure) {
	return s.draw(&Player{}, recover)
}

// DrawLanes is Draw with recovery, and with the option Player.PromisesOnly.
func (s Script) DrawLanes(promisesOnly bool) (diagram string, f *sim.Failure) {
	return s.draw(&Player{PromisesOnly: promisesOnly}, true)
}

func (s Script) draw(p *Player, recover bool) (diagram string, f *sim.Failure) {
	d := &drawing{}
	p.Watch, p.Step = d.watch, d.begin
	if len(s) == 0 || commandName(s[0]) != "cluster" {
		return noCluster + "\n", nil
	}
	p.Do(s[0])
	text := Legend + "\n\n"
	if strings.Contains(s[0], "term=") { // there is more in the logs than the first entry
		text += p.Stage.Logs() + "\n"
	}
	p.play(s[1:])
	text += d.String() + "\n" + p.Stage.Logs()
	inScript := p.failed()
	if f = p.end(recover); f != nil {
		when := choose(inScript, "", "when all faults end: ")
		text += "\n" + paragraph(fmt.Sprintf("CHECK FAILED: %s%s: %s", when, f.Check, firstLine(f.Detail))) + "\n"
	}
	return text, f
}

// Counterexample draws a script that fails a check, and says how to make it a file of tests/scripts.
func (s Script) Counterexample(found string) string {
	diagram, f := s.Draw(true)
	if f == nil {
		return diagram
	}
	file := "01-" + strings.Trim(noLetters.ReplaceAllString(strings.ToLower(f.Check), "-"), "-")
	return fmt.Sprintf(`%s
%d steps. As a script of tests/scripts:

mkdir -p tests/scripts/99-found
cat > tests/scripts/99-found/%s.txt <<'END'
%sEND
go test ./tests/scripts -run TestScripts/99-found/01 -rewrite

-rewrite adds the output. With -lanes instead, the test draws the script.

To play it in the browser:

%s
`, diagram, len(s)-1, file, s.File(found, f), s.Playground())
}

// Playground is a command that opens the script in a browser, at the step before the last.
func (s Script) Playground() string {
	address := fmt.Sprintf("#free/%d", len(s)-2)
	for _, line := range s {
		address += "/" + url.QueryEscape(line)
	}
	return "go run ./tests/playground -open '" + address + "'"
}

var noLetters = regexp.MustCompile(`[^a-z0-9]+`)

// File is the script as a file of tests/scripts, without output.
func (s Script) File(found string, f *sim.Failure) string {
	text := fmt.Sprintf("%s Fails the check %q: %s.", found, f.Check, firstLine(f.Detail))
	return "# " + strings.ReplaceAll(paragraph(text), "\n", "\n# ") + "\n" + s.String()
}

// Legend explains a diagram.
const Legend = `│ follower  ┆ candidate  ┃ leader, nothing: down  ├──▶│ arrives  ├──╳│ is lost  ○ sends  ▪ saves
F3 L3 C3 P3: follower, leader, candidate, pre-candidate of term 3, which does what is said`

// drawing has a lane for each server. Time goes down, messages are arrows between lanes, and beside
// them is what happened, and by which rule.
type drawing struct {
	title string
	step  string // a command that is not drawn yet
	steps int
	lanes []lane
	rows  []row
}

// lane is a server at one moment.
type lane struct {
	name  string
	up    bool
	state raft.State
}

type row struct {
	lanes []lane
	step  int // its number, in the first row of a step
	mark  mark
	arrow arrow
	text  string
}

// mark is a short word in a server's lane; the zero mark is none.
type mark struct {
	server int
	word   string
}

// arrow is a message that arrives or is lost; the zero arrow is none.
type arrow struct {
	from, to int
	lost     bool
}

// In columns.
const (
	diagramWidth = 100
	marginWidth  = 6
)

// begin begins a command.
func (d *drawing) begin(command string) {
	d.flush()
	if d.title == "" {
		d.title = command
		return
	}
	d.steps++
	d.step = command
}

// flush draws a command without an event.
func (d *drawing) flush() {
	if d.step != "" {
		d.add(row{text: d.step})
	}
}

func (d *drawing) watch(e sim.StageEvent) {
	for _, s := range []sim.ServerRef{e.At, e.Peer} {
		for s.Number > len(d.lanes) {
			d.lanes = append(d.lanes, lane{})
		}
		if s.Number > 0 {
			d.lanes[s.Number-1].name = s.Name
		}
	}
	if d.steps > 0 && e.Kind != sim.Broken {
		d.draw(e)
	}
	if e.At.Number == 0 {
		return
	}
	switch lane := &d.lanes[e.At.Number-1]; e.Kind {
	case sim.Transition:
		lane.up, lane.state = true, e.Event.State
	case sim.Started:
		lane.up, lane.state = true, raft.Follower
	case sim.Crashed:
		lane.up = false
	}
}

// draw adds the rows of an event.
func (d *drawing) draw(e sim.StageEvent) {
	message := e.Kind == sim.Received || e.Kind == sim.Lost
	if !message {
		d.flush()
	}
	r := row{mark: mark{server: e.At.Number}, text: e.Text}
	switch e.Kind {
	case sim.Sent:
		if d.sentAlso(e) {
			return
		}
		r.mark.word, r.text = "○", fmt.Sprintf("%s %s%s%s", e.Label, e.Text, sentTo, e.Peer.Name)
	case sim.Received, sim.Lost:
		r = row{arrow: arrow{from: e.At.Number, to: e.Peer.Number, lost: e.Kind == sim.Lost}, text: e.Label + " " + e.Text}
		if e.Kind == sim.Received {
			r.arrow.from, r.arrow.to = r.arrow.to, r.arrow.from
		}
	case sim.Transition:
		r.mark.word = roles[e.Event.State] + fmt.Sprint(e.Event.Term)
		r.text += "  [" + string(e.Event.Rule) + "]"
	case sim.Saved:
		r.mark.word = "▪"
	case sim.Crashed:
		r.mark.word = "✗"
	case sim.Started, sim.Told, sim.Noted:
		r.mark.word = "•"
	}
	d.add(r)
}

var roles = map[raft.State]string{raft.Follower: "F", raft.PreCandidate: "P", raft.Candidate: "C", raft.Leader: "L"}

const sentTo = "  → "

// sentAlso adds a receiver to the row above, if that has the same message for others.
func (d *drawing) sentAlso(e sim.StageEvent) bool {
	if len(d.rows) == 0 {
		return false
	}
	above := &d.rows[len(d.rows)-1]
	words, receivers, _ := strings.Cut(above.text, sentTo)
	if above.mark != (mark{e.At.Number, "○"}) || words != e.Label+" "+e.Text || slices.Contains(strings.Split(receivers, ", "), e.Peer.Name) {
		return false
	}
	above.text += ", " + e.Peer.Name
	return true
}

func (d *drawing) add(r row) {
	if r.lanes = slices.Clone(d.lanes); d.step != "" {
		r.step, d.step = d.steps, ""
	}
	d.rows = append(d.rows, r)
}

func (d *drawing) String() string {
	d.flush()
	var b strings.Builder
	names := newCanvas(d.column(len(d.lanes) + 1))
	for k, lane := range d.lanes {
		names.put(d.column(k+1), lane.name)
	}
	fmt.Fprintf(&b, "%s\n\n%s\n", paragraph(d.title), names)
	for _, r := range d.rows {
		d.write(&b, r)
	}
	fmt.Fprintf(&b, "%s\n", names)
	return b.String()
}

// column is where a server's lane is.
func (d *drawing) column(server int) int {
	width := 8
	if len(d.lanes) > 5 {
		width = 6
	}
	return marginWidth + width*(server-1)
}

func (d *drawing) write(b *strings.Builder, r row) {
	width := d.column(len(d.lanes) + 1)
	words, receivers, _ := strings.Cut(r.text, sentTo)
	if r.mark.word == "○" && len(d.lanes) > 3 && strings.Count(receivers, ",") == len(d.lanes)-2 {
		r.text = words + sentTo + "all"
	}
	for k, text := range wrap(r.text, diagramWidth-width) {
		line := newCanvas(width)
		for k, lane := range r.lanes {
			line.put(d.column(k+1), lane.line())
		}
		if k == 0 {
			if r.step > 0 {
				line.put(0, fmt.Sprintf("%3d", r.step))
			}
			if r.mark.server > 0 {
				line.put(d.column(r.mark.server), r.mark.word)
			}
			d.point(line, r)
		}
		fmt.Fprintf(b, "%s\n", strings.TrimRight(strings.Join(line, "")+text, " "))
	}
}

func (n lane) line() string {
	switch {
	case !n.up:
		return " "
	case n.state == raft.Leader:
		return "┃"
	case n.state == raft.Follower:
		return "│"
	}
	return "┆"
}

// point draws an arrow over the lanes between its ends.
func (d *drawing) point(line canvas, r row) {
	a := r.arrow
	if a.from == a.to {
		return
	}
	left, right := d.column(min(a.from, a.to)), d.column(max(a.from, a.to))
	for c := left + 1; c < right; c++ {
		line[c] = choose(line[c] == " ", "─", "┼")
	}
	tail, head, toRight := left, right-1, a.from < a.to
	if !toRight {
		tail, head = right, left+1
	}
	switch sender := r.lanes[a.from-1]; {
	case !sender.up:
		line[tail] = choose(toRight, "╶", "╴")
	case sender.state == raft.Leader:
		line[tail] = choose(toRight, "┣", "┫")
	default:
		line[tail] = choose(toRight, "├", "┤")
	}
	line[head] = choose(a.lost, "╳", choose(toRight, "▶", "◀"))
}

// canvas is a line, by columns.
type canvas []string

func newCanvas(columns int) canvas { return strings.Split(strings.Repeat(" ", columns), "") }

func (line canvas) put(column int, word string) {
	for _, r := range word {
		if column < len(line) {
			line[column] = string(r)
			column++
		}
	}
}

func (line canvas) String() string { return strings.TrimRight(strings.Join(line, ""), " ") }

// wrap breaks a text into lines and indents all but the first. A word that is longer than a line loses
// its end.
func wrap(text string, width int) []string {
	const indent = "    "
	var lines []string
	line := ""
	for _, word := range strings.SplitAfter(text, " ") {
		if most := width - len(indent); utf8.RuneCountInString(word) > most {
			word = string([]rune(word)[:most-2]) + "… "
		}
		if line != "" && utf8.RuneCountInString(line)+utf8.RuneCountInString(strings.TrimRight(word, " ")) > width {
			lines = append(lines, line)
			line = indent
		}
		line += word
	}
	return append(lines, line)
}

// paragraph breaks a text into lines that are not longer than a diagram.
func paragraph(text string) string {
	lines := wrap(text, diagramWidth-len("# "))
	for k := range lines {
		lines[k] = strings.TrimSpace(lines[k])
	}
	return strings.Join(lines, "\n")
}

func choose(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
