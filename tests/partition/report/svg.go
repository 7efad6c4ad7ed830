package report

import (
	"fmt"
	"html"
	"strings"
	"time"

	"dbdb/tests/partition/history"
)

// This file has the layout of a run's chart, and the SVG shapes from which chart.go draws it. The x axis is the time of
// the run. A shape has a CSS class, to which report.html gives a color.

// The layout is in pixels. As always in SVG, y grows downward.
const (
	plotLeft    = 70.0 // The labels of the y axes are to the left of the plot.
	plotWidth   = 1020.0
	rightMargin = 20.0
	laneHeight  = 22.0  // Each node has a lane.
	panelHeight = 140.0 // The panels for latency and for requests have this height.
	gap         = 26.0  // This space is above and below each panel.
	labelMargin = 6.0   // This space separates a label from its panel.
)

// chart is a drawing in progress.
type chart struct {
	run history.Result
	svg strings.Builder
}

// laneTop returns the y at which a node's lane begins. The lanes are at the top of the chart.
func laneTop(node int) float64 { return gap + float64(node)*laneHeight }

// x returns the coordinate of a time. A time after the run's end is at the right edge.
func (c *chart) x(at time.Duration) float64 {
	return plotLeft + plotWidth*float64(min(at, c.run.Duration))/float64(c.run.Duration)
}

// bar draws a rectangle over a span of time, at least one pixel wide. The title is its tooltip.
func (c *chart) bar(class string, span history.Span, y, height float64, title string) {
	width := max(c.x(span.To)-c.x(span.From), 1)
	c.printf(`<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"><title>%s</title></rect>`,
		class, c.x(span.From), y, width, height, html.EscapeString(title))
}

// dot draws a circle without a tooltip.
func (c *chart) dot(class string, x, y float64) {
	c.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="1.8"/>`, class, x, y)
}

// largeDot draws a circle that stands out among the other dots. The title is its tooltip.
func (c *chart) largeDot(class string, x, y float64, title string) {
	c.printf(`<circle class="%s" cx="%.1f" cy="%.1f" r="2.2"><title>%s</title></circle>`,
		class, x, y, html.EscapeString(title))
}

// dash draws a short horizontal line, whose middle is at x and y.
func (c *chart) dash(class string, x, y, width float64) {
	const height = 2
	c.printf(`<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%d"/>`, class, x-width/2, y-height/2, width, height)
}

// verticalLine draws a line from top to bottom at a time. The title is its tooltip.
func (c *chart) verticalLine(class string, at time.Duration, top, bottom float64, title string) {
	c.printf(`<path class="%s" d="M%.1f %.1fV%.1f"><title>%s</title></path>`,
		class, c.x(at), top, bottom, html.EscapeString(title))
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
