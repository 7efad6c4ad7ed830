package lab

// This file fills in picture.html, which draws a failure.

import (
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"
)

//go:embed picture.html
var pictureTemplate string

// shape is a bar on the timeline, or a box in a log. Its class is one of the page's style.
type shape struct {
	Class, Label string
	IsGuilty     bool
	Left, Right  float64 // are a bar's distances from the ends of the timeline, in percent
}

// termShape uses the playground's colors: term 1 is gray, and the later terms cycle through six colors.
func termShape(class string, term int) shape {
	color := 0
	if term > 1 {
		color = 1 + (term-2)%6
	}
	return shape{Class: fmt.Sprint(class, " color", color), Label: fmt.Sprint(term)}
}

// period lasts until the next one begins.
type period struct {
	began time.Duration
	shape
}

func (w *world) extend(periods []period, next shape) []period {
	if len(periods) > 0 && periods[len(periods)-1].shape == next {
		return periods
	}
	return append(periods, period{w.now(), next})
}

// recordRole notes that a node appears to be a follower, a candidate, a leader, or down.
func (w *world) recordRole(n *node, role string) {
	n.roles = w.extend(n.roles, termShape(role, n.saved.CurrentTerm))
}

func (w *world) recordCuts() {
	for _, n := range w.nodes {
		var next shape
		for _, other := range w.nodes {
			if w.isCut[link{other, n}] {
				next = shape{Class: "cut", Label: next.Label + strings.TrimPrefix(other.ID, "node") + " "}
			}
		}
		n.cuts = w.extend(n.cuts, next)
	}
}

// These types are what the template shows.
type (
	picture struct {
		Result
		Axis      []time.Duration
		Indexes   []int
		Committed int
		Rows      []row
		Arrows    []arrow
	}
	row struct {
		Name, State        string
		IsCulprit          bool
		Roles, Cuts, Cells []shape
	}
	arrow struct {
		At       time.Duration
		From, To int
		Text     string
	}
)

func (w *world) draw(r Result, at time.Duration, culprit *node, guilty entryID) string {
	const longestAxis, maxArrows = 20 * time.Second, 12
	p := picture{Result: r, Indexes: w.indexesNear(guilty.index), Committed: len(w.committed)}
	end := at + at/40 + 10*ms // The margin shows a role that has only just begun.
	start := max(0, end-longestAxis)
	for tenths := range time.Duration(10) {
		p.Axis = append(p.Axis, start+(end-start)*tenths/10)
	}
	for _, n := range w.nodes {
		next := row{Name: n.ID, IsCulprit: n == culprit, Roles: bars(n.roles, start, end), Cuts: bars(n.cuts, start, end)}
		next.State = fmt.Sprint("term ", n.saved.CurrentTerm, w.describeProcess(n))
		for _, index := range p.Indexes {
			box := n.saved.Log.box(index)
			box.IsGuilty = n == culprit && index == guilty.index
			next.Cells = append(next.Cells, box)
		}
		p.Rows = append(p.Rows, next)
	}
	for _, e := range w.events {
		concernsCulprit := culprit == nil || e.node == culprit || e.from == culprit
		if e.from != nil && concernsCulprit && e.at <= at {
			p.Arrows = append(p.Arrows, arrow{e.at, slices.Index(w.nodes, e.from), slices.Index(w.nodes, e.node), fmt.Sprintf(e.format, e.args...)})
		}
	}
	p.Arrows = p.Arrows[max(0, len(p.Arrows)-maxArrows):]
	var page strings.Builder
	check(template.Must(template.New("").Parse(pictureTemplate)).Execute(&page, p))
	return page.String()
}

func bars(periods []period, start, end time.Duration) (shapes []shape) {
	until := end
	for _, p := range slices.Backward(periods) {
		if until > max(start, p.began) {
			p.Left = 100 * float64(max(start, p.began)-start) / float64(end-start)
			p.Right = 100 * float64(end-until) / float64(end-start)
			shapes = append(shapes, p.shape)
			until = p.began
		}
	}
	return shapes
}

// indexesNear returns as many indexes as fit the page: around the guilty index, or else at the end of the logs.
func (w *world) indexesNear(guilty int) (indexes []int) {
	const maxColumns = 26
	last := guilty
	for _, n := range w.nodes {
		last = max(last, n.saved.Log.last().index)
	}
	if guilty > 0 {
		last = min(last, max(maxColumns, guilty+maxColumns/2))
	}
	for index := max(1, last-maxColumns+1); index <= last; index++ {
		indexes = append(indexes, index)
	}
	return indexes
}

func (l Log) box(index int) shape {
	switch {
	case index <= l.Snapshot.LastIncludedIndex:
		return shape{Class: "snapshot", Label: "S"}
	case index <= l.last().index:
		return termShape("entry", l.entry(index).Term)
	}
	return shape{}
}
