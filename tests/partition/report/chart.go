package report

import (
	"fmt"
	"html"
	"html/template"
	"math"
	"strings"
	"time"

	"dbdb/tests/partition/history"
)

// The layout of the chart, in pixels.
const (
	plotLeft, plotWidth = 70.0, 1020.0
	laneHeight          = 22.0
	chartHeight         = 140.0
	gap                 = 26.0
)

// chart draws faults, leaders, latency and errors on one time axis.
type chart struct {
	history.Result
	svg strings.Builder
}

func (t *chart) printf(format string, args ...any) { fmt.Fprintf(&t.svg, format, args...) }

func (t *chart) x(at time.Duration) float64 {
	return plotLeft + plotWidth*float64(min(at, t.Duration))/float64(t.Duration)
}

func (t *chart) bar(class string, s history.Span, y, height float64, title string) {
	t.printf(`<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"><title>%s</title></rect>`,
		class, t.x(s.From), y, max(t.x(s.To)-t.x(s.From), 1), height, html.EscapeString(title))
}

func (t *chart) label(anchor string, x, y float64, text string) {
	t.printf(`<text text-anchor="%s" x="%.1f" y="%.1f">%s</text>`, anchor, x, y, html.EscapeString(text))
}

func (t *chart) gridLine(y float64, text string) {
	t.printf(`<path class="grid" d="M%.1f %.1fh%.1f"/>`, plotLeft, y, plotWidth)
	t.label("end", plotLeft-6, y+4, text)
}

func drawChart(r history.Result) template.HTML {
	t := &chart{Result: r}
	latencyTop := 2*gap + float64(r.World.Nodes)*laneHeight
	requestsTop := latencyTop + chartHeight + gap
	bottom := requestsTop + chartHeight
	t.printf(`<svg viewBox="0 0 %.0f %.0f" role="img" aria-label="Faults, leaders, latency and errors over time">`, plotLeft+plotWidth+20, bottom+gap)
	for _, s := range r.Outages {
		t.bar("outage", s, gap, bottom-gap, "no healthy, connected majority")
	}
	t.drawLanes()
	t.drawLatency(latencyTop)
	t.drawRequests(requestsTop)
	step := 10 * time.Second * max(1, r.Duration/(80*time.Second))
	if r.Duration < 20*time.Second { // most failing runs are this short
		step = time.Second
	}
	for at := time.Duration(0); at <= r.Duration; at += step {
		t.label("middle", t.x(at), bottom+18, fmt.Sprintf("%.0f s", at.Seconds()))
	}
	for _, v := range r.Violations {
		t.printf(`<path class="violation" d="M%.1f %.1fV%.1f"><title>%s</title></path>`, t.x(v.At), gap/2, bottom, v.Guarantee)
	}
	t.printf(`</svg>`)
	return template.HTML(t.svg.String())
}

func (t *chart) drawLanes() {
	top := func(node int) float64 { return gap + float64(node)*laneHeight }
	for node := range t.World.Nodes {
		t.gridLine(top(node)+laneHeight/2, history.NodeName(node))
	}
	free := 0.0 // where the next number may begin
	for k, f := range t.Faults {
		for _, node := range f.Nodes {
			t.bar("fault", f, top(node)+2, laneHeight-4, fmt.Sprintf("%d. %s", k+1, f.Name))
		}
		number, middle := fmt.Sprint(k+1), (t.x(f.From)+t.x(f.To))/2
		if half := 4.5 * float64(len(number)); middle-half >= free && t.x(f.To)-t.x(f.From) > 7 {
			t.label("middle", middle, gap-6, number)
			free = middle + half
		}
	}
	for _, s := range t.Leaders {
		t.bar("leader", s, top(s.Nodes[0])+laneHeight/2-3, 6, "leader of "+s.Name)
	}
}

// drawLatency has a logarithmic scale from 100 µs to 10 s.
func (t *chart) drawLatency(top float64) {
	const shortest, decades = 100 * time.Microsecond, 5
	y := func(d time.Duration) float64 {
		return top + chartHeight*(1-min(max(math.Log10(float64(d)/float64(shortest))/decades, 0), 1))
	}
	for d := shortest; d <= 10*time.Second; d *= 10 {
		t.gridLine(y(d), d.String())
	}
	t.label("start", plotLeft, top-6, "Latency")
	for k, b := range t.Buckets {
		x := plotLeft + plotWidth*(float64(k)+0.5)/history.BucketCount
		for class, d := range []time.Duration{b.SlowestRetried, b.P99, b.Median} {
			if d > 0 {
				t.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="1.8"/>`, []string{"retried", "p99", "median"}[class], x, y(d))
			}
		}
		if b.Bound == 0 {
			continue
		}
		const width = plotWidth / history.BucketCount
		t.printf(`<rect class="bound" x="%.1f" y="%.1f" width="%.1f" height="2"/>`, x-width/2, y(b.Bound)-1, width)
		class := "timed"
		if b.Timed > b.Bound {
			class = "late"
		}
		t.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="2.2"><title>%v, with a bound of %v</title></circle>`, class, x, y(b.Timed), b.Timed, b.Bound)
	}
}

func (t *chart) drawRequests(top float64) {
	most, slice := 1, t.Duration/history.BucketCount
	for _, b := range t.Buckets {
		most = max(most, b.OK+b.Failed+b.Unknown)
	}
	t.gridLine(top, fmt.Sprintf("%.0f/s", float64(most)/slice.Seconds()))
	t.gridLine(top+chartHeight, "0")
	t.label("start", plotLeft, top-6, "Requests of raw HTTP clients")
	for k, b := range t.Buckets {
		y, when := top+chartHeight, history.Span{From: slice * time.Duration(k), To: slice * time.Duration(k+1)}
		for kind, count := range []int{b.Unknown, b.Failed, b.OK} {
			if class := []history.Outcome{history.Unknown, history.Failed, history.Succeeded}[kind]; count > 0 {
				height := chartHeight * float64(count) / float64(most)
				y -= height
				t.bar(string(class), when, y, height, fmt.Sprint(count, " ", class))
			}
		}
	}
}
