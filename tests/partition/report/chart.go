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

// This file draws the chart of one run as SVG. Three panels share a time axis. From the top, they are:
//
//   - a lane for each node, which shows its faults and when it was the leader;
//   - the latency of requests;
//   - the number of requests, by outcome.
//
// The shapes have CSS classes, to which report.html gives colors and a legend.

// The layout is in pixels. As always in SVG, y grows downward.
const (
	plotLeft    = 70.0 // The labels of the y axes are to the left of the plot.
	plotWidth   = 1020.0
	rightMargin = 20.0
	laneHeight  = 22.0
	panelHeight = 140.0
	gap         = 26.0 // This space is above and below each panel.
	labelMargin = 6.0  // This space separates a label from its panel.
	bucketWidth = plotWidth / history.BucketCount
)

// chart is the drawing of one result.
type chart struct {
	history.Result
	svg strings.Builder
}

// drawChart returns the chart of a run as an svg element.
func drawChart(r history.Result) template.HTML {
	latencyTop := laneTop(r.World.Nodes) + gap
	requestsTop := latencyTop + panelHeight + gap
	bottom := requestsTop + panelHeight

	c := &chart{Result: r}
	c.printf(`<svg viewBox="0 0 %.0f %.0f" role="img" aria-label="Faults, leaders, latency and errors over time">`,
		plotLeft+plotWidth+rightMargin, bottom+gap)
	for _, outage := range r.Outages { // The outages come first, so that they are the background of all panels.
		c.bar("outage", outage, gap, bottom-gap, "no healthy, connected majority")
	}
	c.drawLanes()
	c.drawLatency(latencyTop)
	c.drawRequests(requestsTop)
	c.drawTimeAxis(bottom)
	for _, v := range r.Violations {
		c.printf(`<path class="violation" d="M%.1f %.1fV%.1f"><title>%s</title></path>`,
			c.x(v.At), gap/2, bottom, v.Guarantee)
	}
	c.printf(`</svg>`)
	return template.HTML(c.svg.String())
}

func laneTop(node int) float64 { return gap + float64(node)*laneHeight }

// drawLanes draws a thick bar for each fault of a node, and a thin bar while the node leads. The faults have the same
// numbers as in the list below the chart.
func (c *chart) drawLanes() {
	const (
		faultInset    = 2
		leaderHeight  = 6
		digitWidth    = 9.0
		minLabeledBar = 7
	)
	for node := range c.World.Nodes {
		c.gridLine(laneTop(node)+laneHeight/2, history.NodeName(node))
	}
	lastLabelEnd := 0.0
	for k, fault := range c.Faults {
		number := fmt.Sprint(k + 1)
		for _, node := range fault.Nodes {
			c.bar("fault", fault, laneTop(node)+faultInset, laneHeight-2*faultInset, number+". "+fault.Name)
		}
		// A fault gets no label if its bar is narrow, or if the label would overlap the previous label.
		left, right := c.x(fault.From), c.x(fault.To)
		middle := (left + right) / 2
		halfLabel := digitWidth * float64(len(number)) / 2
		if right-left > minLabeledBar && middle-halfLabel >= lastLabelEnd {
			c.label("middle", middle, gap-labelMargin, number)
			lastLabelEnd = middle + halfLabel
		}
	}
	for _, term := range c.Leaders {
		leader := term.Nodes[0]
		c.bar("leader", term, laneTop(leader)+laneHeight/2-leaderHeight/2, leaderHeight, "leader of "+term.Name)
	}
}

// drawLatency draws dots for each bucket, which is a short slice of the run. The scale is logarithmic.
func (c *chart) drawLatency(top float64) {
	const (
		shortest = 100 * time.Microsecond
		longest  = 10 * time.Second
		decades  = 5 // This many powers of ten lie between shortest and longest.
	)
	y := func(latency time.Duration) float64 {
		share := math.Log10(float64(latency)/float64(shortest)) / decades
		share = min(max(share, 0), 1)
		return top + panelHeight*(1-share)
	}
	for latency := shortest; latency <= longest; latency *= 10 {
		c.gridLine(y(latency), latency.String())
	}
	c.label("start", plotLeft, top-labelMargin, "Latency")
	for k, b := range c.Buckets {
		x := plotLeft + plotWidth*(float64(k)+0.5)/history.BucketCount
		dot := func(class string, latency time.Duration) {
			if latency > 0 {
				c.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="1.8"/>`, class, x, y(latency))
			}
		}
		dot("retried", b.SlowestRetried)
		dot("p99", b.P99)
		dot("median", b.Median)
		if b.Bound == 0 {
			continue
		}
		// Some requests of this bucket had a promised latency. Draw the slowest relative to its bound, and that bound.
		c.printf(`<rect class="bound" x="%.1f" y="%.1f" width="%.1f" height="2"/>`,
			x-bucketWidth/2, y(b.Bound)-1, bucketWidth)
		class := "timed"
		if b.Timed > b.Bound {
			class = "late"
		}
		c.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="2.2"><title>%v, with a bound of %v</title></circle>`,
			class, x, y(b.Timed), b.Timed, b.Bound)
	}
}

// drawRequests draws a stack of bars for each bucket, with one bar for each outcome. The busiest bucket fills the panel.
func (c *chart) drawRequests(top float64) {
	bucketTime := c.Duration / history.BucketCount
	busiest := 1
	for _, b := range c.Buckets {
		busiest = max(busiest, b.OK+b.Failed+b.Unknown)
	}
	c.gridLine(top, fmt.Sprintf("%.0f/s", float64(busiest)/bucketTime.Seconds()))
	c.gridLine(top+panelHeight, "0")
	c.label("start", plotLeft, top-labelMargin, "Requests of raw HTTP clients")
	for k, b := range c.Buckets {
		from := bucketTime * time.Duration(k)
		span := history.Span{From: from, To: from + bucketTime}
		y := top + panelHeight
		stack := func(outcome history.Outcome, count int) {
			if count > 0 {
				height := panelHeight * float64(count) / float64(busiest)
				y -= height
				c.bar(string(outcome), span, y, height, fmt.Sprint(count, " ", outcome))
			}
		}
		stack(history.Unknown, b.Unknown)
		stack(history.Failed, b.Failed)
		stack(history.Succeeded, b.OK)
	}
}

// drawTimeAxis labels every second of a short run, such as most failing runs. A longer run gets a multiple of 10 s.
func (c *chart) drawTimeAxis(bottom float64) {
	const lineHeight = 18
	step := time.Second
	if c.Duration >= 20*time.Second {
		step = 10 * time.Second * max(1, c.Duration/(80*time.Second))
	}
	for at := time.Duration(0); at <= c.Duration; at += step {
		c.label("middle", c.x(at), bottom+lineHeight, fmt.Sprintf("%.0f s", at.Seconds()))
	}
}

// x returns the coordinate of a time. A time after the run's end is at the right edge.
func (c *chart) x(at time.Duration) float64 {
	return plotLeft + plotWidth*float64(min(at, c.Duration))/float64(c.Duration)
}

// bar draws a rectangle over a span of time, at least one pixel wide. The title is its tooltip.
func (c *chart) bar(class string, span history.Span, y, height float64, title string) {
	width := max(c.x(span.To)-c.x(span.From), 1)
	c.printf(`<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"><title>%s</title></rect>`,
		class, c.x(span.From), y, width, height, html.EscapeString(title))
}

// label draws a text whose anchor, which is "start", "middle" or "end", is at x.
func (c *chart) label(anchor string, x, y float64, text string) {
	c.printf(`<text text-anchor="%s" x="%.1f" y="%.1f">%s</text>`, anchor, x, y, html.EscapeString(text))
}

// gridLine draws a horizontal line with a label on its left.
func (c *chart) gridLine(y float64, text string) {
	const halfTextHeight = 4
	c.printf(`<path class="grid" d="M%.1f %.1fh%.1f"/>`, plotLeft, y, plotWidth)
	c.label("end", plotLeft-labelMargin, y+halfTextHeight, text)
}

func (c *chart) printf(format string, args ...any) { fmt.Fprintf(&c.svg, format, args...) }
