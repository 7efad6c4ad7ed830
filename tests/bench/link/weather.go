package main

import (
	"sync/atomic"
	"time"
)

// swingPercents say how much of the swing each second adds to the round trip. The sequence repeats. It has
// sudden and gradual changes, and it begins with both extremes, so that a short warm-up meets them too.
var swingPercents = []time.Duration{0, 100, 30, 70, 10, 50, 90, 20}

// weather decides the delay of all connections of a link.
type weather struct {
	roundTrip time.Duration // the shortest one
	swing     time.Duration // the most that is added to roundTrip
	begin     atomic.Pointer[time.Time]
}

func newWeather(roundTrip, swing time.Duration) *weather {
	w := &weather{roundTrip: roundTrip, swing: swing}
	w.restart()
	return w
}

// restart returns to the first second of the sequence.
func (w *weather) restart() {
	now := time.Now()
	w.begin.Store(&now)
}

// delay is how long data that is sent now travels in one direction.
func (w *weather) delay() time.Duration {
	second := int(time.Since(*w.begin.Load()) / time.Second)
	percent := swingPercents[second%len(swingPercents)]
	return (w.roundTrip + w.swing*percent/100) / 2
}
