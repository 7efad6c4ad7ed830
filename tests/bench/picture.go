package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// picture draws a bar for each median, in three columns. Each load has its own scale.
func (r *results) picture() string {
	const width, bar, top = 360, 14, 60
	colours := []string{"#1f6feb", "#bf5b04", "#6e40c9", "#1a7f37"}
	var body strings.Builder
	text := func(x, y int, style, s string) {
		fmt.Fprintf(&body, "<text x=\"%d\" y=\"%d\" %s>%s</text>\n", x, y, style, html.EscapeString(s))
	}
	for k, p := range r.peers {
		text(10+k*150, 25, `font-size="16" fill="`+colours[k]+`"`, p.name)
	}
	bottom := []int{top, top, top} // of each column
	for _, m := range metrics {
		rows := r.rowsWith(m.unit)
		if len(rows) == 0 {
			continue
		}
		column := slices.Index(bottom, slices.Min(bottom))
		x, y := 10+column*width, bottom[column]
		text(x, y, `font-weight="bold"`, m.title)
		for _, row := range rows {
			y += bar + 8
			text(x, y, "", row.about)
			largest := math.SmallestNonzeroFloat64 // all values may be 0
			for _, p := range r.peers {
				if v := median(r.values[cell{m.unit, row.name, p.name}]); v > largest {
					largest = v
				}
			}
			for k, p := range r.peers {
				v := median(r.values[cell{m.unit, row.name, p.name}])
				if math.IsNaN(v) { // the store skips the row
					continue
				}
				length := int(max(v, 0) / largest * 240)
				fmt.Fprintf(&body, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" fill=\"%s\"/>\n", x, y+4, length, bar-2, colours[k])
				y += bar
				text(x+length+5, y, "", number(v))
			}
		}
		bottom[column] = y + 40
	}
	return fmt.Sprintf("<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" font-family=\"sans-serif\" font-size=\"12\">\n"+
		"<rect width=\"100%%\" height=\"100%%\" fill=\"white\"/>\n%s</svg>\n", 3*width, slices.Max(bottom), body.String())
}
