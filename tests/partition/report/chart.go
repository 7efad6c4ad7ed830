package report

import (
	"fmt"
	"html/template"
	"math"
	"time"

	"dbdb/tests/partition/history"
)

// This file draws the chart of one run as SVG. Three panels share a time axis. From the top, they are:
//
//   - a lane for each node, which shows its faults and when it was the leader;
//   - the latency of requests;
//   - the number of requests, by outcome.
//
// The last two panels divide the run into buckets, which are equal slices of time. svg.go has the layout and the shapes.
// The first argument of a shape is its CSS class, to which report.html gives a color and a legend.

// drawChart returns the chart of a run as an svg element.
func drawChart(r history.Result) template.HTML {
	latencyTop := laneTop(r.World.Nodes) + gap
	requestsTop := latencyTop + panelHeight + gap
	bottom := requestsTop + panelHeight

	c := &chart{run: r}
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
		c.verticalLine("violation", v.At, gap/2, bottom, v.Guarantee)
	}
	c.printf(`</svg>`)
	return template.HTML(c.svg.String())
}

// drawLanes draws a line for each node, with the node's faults and its terms as the leader.
func (c *chart) drawLanes() {
	for node := range c.run.World.Nodes {
		c.gridLine(laneTop(node)+laneHeight/2, history.NodeName(node))
	}
	c.drawFaults()
	const leaderHeight = 6
	for _, term := range c.run.Leaders {
		leader := term.Nodes[0] // The span of a term has only this node.
		top := laneTop(leader) + laneHeight/2 - leaderHeight/2
		c.bar("leader", term, top, leaderHeight, "leader of "+term.Name)
	}
}

// drawFaults draws a thick bar in the lane of each fault's victims. Above the lanes, a fault has the same number as in
// the list above the chart.
func (c *chart) drawFaults() {
	const (
		inset           = 2 // This space is above and below a bar, within its lane.
		digitWidth      = 9.0
		minLabeledWidth = 7
	)
	lastLabelEnd := 0.0
	for k, fault := range c.run.Faults {
		number := fmt.Sprint(k + 1)
		for _, node := range fault.Nodes {
			c.bar("fault", fault, laneTop(node)+inset, laneHeight-2*inset, number+". "+fault.Name)
		}
		left, right := c.x(fault.From), c.x(fault.To)
		middle := (left + right) / 2
		halfLabel := digitWidth * float64(len(number)) / 2
		isWideEnough := right-left > minLabeledWidth
		overlapsLastLabel := middle-halfLabel < lastLabelEnd
		if isWideEnough && !overlapsLastLabel {
			c.label("middle", middle, gap-labelMargin, number)
			lastLabelEnd = middle + halfLabel
		}
	}
}

// The scale of latency is logarithmic.
const (
	shortestLatency = 100 * time.Microsecond
	longestLatency  = 10 * time.Second
	latencyDecades  = 5 // This many powers of ten lie between the shortest and the longest latency.
)

// latencyY returns the y of a latency in the panel that begins at top. A latency beyond the scale is at its edge.
func latencyY(top float64, latency time.Duration) float64 {
	share := math.Log10(float64(latency)/float64(shortestLatency)) / latencyDecades
	share = min(max(share, 0), 1)
	return top + panelHeight*(1-share)
}

// drawLatency draws dots for each bucket: the slowest call of a Go client, which includes its retries, and the 99th
// percentile and the median of plain HTTP requests.
func (c *chart) drawLatency(top float64) {
	for latency := shortestLatency; latency <= longestLatency; latency *= 10 {
		c.gridLine(latencyY(top, latency), latency.String())
	}
	c.label("start", plotLeft, top-labelMargin, "Latency")
	for k, b := range c.run.Buckets {
		x := plotLeft + plotWidth*(float64(k)+0.5)/history.BucketCount // This is the middle of the bucket.
		dot := func(class string, latency time.Duration) {
			if latency > 0 { // A latency is 0 if the bucket has no such request.
				c.dot(class, x, latencyY(top, latency))
			}
		}
		dot("retried", b.SlowestRetried)
		dot("p99", b.P99)
		dot("median", b.Median)
		if b.Bound != 0 {
			c.drawLatencyBound(top, x, b)
		}
	}
}

// drawLatencyBound is for a bucket in which dbdb has promised some requests a bound on their latency. It draws the
// request that has used the most of its bound, and that bound.
func (c *chart) drawLatencyBound(top, x float64, b history.Bucket) {
	const bucketWidth = plotWidth / history.BucketCount
	latency, bound := b.BoundedLatency, b.Bound
	c.dash("bound", x, latencyY(top, bound), bucketWidth)
	class := "timed"
	if latency > bound {
		class = "late"
	}
	c.largeDot(class, x, latencyY(top, latency), fmt.Sprintf("%v, with a bound of %v", latency, bound))
}

// drawRequests draws a stack of bars for each bucket, with one bar for each outcome. The busiest bucket fills the panel.
func (c *chart) drawRequests(top float64) {
	bucketTime := c.run.Duration / history.BucketCount
	busiest := 1 // This is the greatest number of requests in a bucket. It must not be 0, because it is a divisor.
	for _, b := range c.run.Buckets {
		busiest = max(busiest, b.OK+b.Failed+b.Unknown)
	}
	c.gridLine(top, fmt.Sprintf("%.0f/s", float64(busiest)/bucketTime.Seconds()))
	c.gridLine(top+panelHeight, "0")
	c.label("start", plotLeft, top-labelMargin, "Requests of raw HTTP clients")
	for k, b := range c.run.Buckets {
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

// drawTimeAxis labels every second of a short run, such as most failing runs. A longer run gets a label every 10 s, or
// at a multiple of 10 s that leaves at least eight intervals.
func (c *chart) drawTimeAxis(bottom float64) {
	const (
		lineHeight   = 18
		shortRun     = 20 * time.Second
		longInterval = 10 * time.Second
		minIntervals = 8
	)
	interval := time.Second
	if c.run.Duration >= shortRun {
		multiple := max(1, c.run.Duration/(minIntervals*longInterval))
		interval = multiple * longInterval
	}
	for at := time.Duration(0); at <= c.run.Duration; at += interval {
		c.label("middle", c.x(at), bottom+lineHeight, fmt.Sprintf("%.0f s", at.Seconds()))
	}
}
