package sim

import "slices"

// This file injects the faults that cut, clog or overflow network links.

// These are the kinds of partition. Kinds 3 and 4 have no name: they split the servers at random.
const (
	leaderIsolated = 0 // The leader is alone on its side.
	anyIsolated    = 1 // A random server is alone on its side.
	bridgedSplit   = 2 // The split is random, and one server still reaches both sides.
	downwardSplit  = 5 // The split is random, and packets still reach lower-numbered servers.
	partitionKinds = 6
)

// partition splits the network in a random way, and schedules the end of the partition.
func (w *world) partition() {
	kind := w.rand.IntN(partitionKinds)
	w.marks.hit(markPartition)
	w.hashEvent("FAULT: partition", nil, uint64(kind))
	defer func() { w.printf("FAULT: a partition cuts%s", w.cutsText()) }()
	w.scheduleFaultEnd(50*millisecond+w.rand.exponential(w.profile.partitionMean), func() {
		w.traceEvent("the partition ends", nil)
		w.network.endPartitions()
	})
	if w.profile.rings && w.rand.oneIn(3) {
		formed := w.ring()
		if formed {
			return
		}
	}
	side := w.drawSides(kind)
	heard := 0 // the side whose packets still cross a one-way partition
	if w.profile.oneWay {
		w.marks.hit(markOneWay)
		heard = 1 + w.rand.IntN(2)
	}
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			a, b := side[from.place], side[to.place]
			crosses := a != b && a != 0 && b != 0
			open := a == heard || (kind == downwardSplit && from.place > to.place)
			if crosses && !open {
				w.network.cut[from.place][to.place] = true
			}
		}
	}
}

// cutsText lists the links that are cut, each after a space.
func (w *world) cutsText() string {
	text := ""
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			forward, backward := w.network.cut[a.place][b.place], w.network.cut[b.place][a.place]
			if forward && (!backward || a.place < b.place) {
				text += " " + string(a.id) + choose(backward, "<->", "->") + string(b.id)
			}
		}
	}
	return choose(text == "", " no link", text)
}

// drawSides assigns each server to side 1 or side 2 of a partition. A server on side 0 is a bridge,
// which reaches both sides.
func (w *world) drawSides(kind int) []int {
	side := make([]int, len(w.nodes))
	for k := range side {
		side[k] = 1 + w.rand.IntN(2)
	}
	alone := w.anyNode()
	if leader := w.leader(); kind == leaderIsolated && leader != nil {
		alone = leader
	}
	switch kind {
	case leaderIsolated, anyIsolated:
		for k := range side {
			side[k] = 1
		}
		side[alone.place] = 2
	case bridgedSplit:
		side[alone.place] = 0
	}
	return side
}

// ring cuts the network so that each server hears a majority, but no two servers hear the same
// majority (Jepsen's majorities-ring). It returns false if there are too few servers.
//
// The servers form a ring in random order. If links are cut in both directions, which needs at
// least four servers, each server hears its nearest neighbours on both sides. Otherwise each
// server hears the servers that follow it in the ring.
func (w *world) ring() bool {
	order := w.wantedNodes()
	n := len(order)
	if n < 3 {
		return false
	}
	w.rand.Shuffle(n, func(i, j int) { order[i], order[j] = order[j], order[i] })
	near := (n/2 + 1) / 2 // how many neighbours on each side are enough for a majority
	oneWay := w.profile.oneWay || n == 3
	for i, from := range order {
		for j, to := range order {
			away := (i - j + n) % n
			tooFar := min(away, n-away) > near
			if oneWay {
				tooFar = away > n/2
			}
			if tooFar {
				w.network.cut[from.place][to.place] = true
			}
		}
	}
	w.marks.hit(markRing)
	return true
}

// swizzle clogs random links one after another, and unclogs them in a different random order
// (FoundationDB's swizzle-clog). Old packets then arrive together with much newer packets.
func (w *world) swizzle() {
	var links [][2]int
	for a := range w.nodes {
		for b := range a {
			if w.rand.oneIn(2) {
				links = append(links, [2]int{a, b})
			}
			if w.profile.oneWay && w.rand.oneIn(2) {
				links = append(links, [2]int{b, a})
			}
		}
	}
	if len(links) == 0 {
		return
	}
	w.marks.hit(markSwizzle)
	w.hashEvent("FAULT: stops links one after the other", nil, uint64(len(links)))
	w.printf("FAULT: %d links stop one after the other", len(links))
	step := w.rand.between(10, 1500) * millisecond / int64(len(links))
	w.rand.Shuffle(len(links), func(i, j int) { links[i], links[j] = links[j], links[i] })
	begin := w.now
	for k, place := range w.rand.Perm(len(links)) {
		w.schedule(int64(k)*step, func() {
			if !w.faultFree {
				w.clog(links[place], begin+int64(len(links)+place)*step)
			}
		})
	}
}

// clog holds back the packets on a link until the given time. It clogs both directions, unless the
// profile asks for one-way faults.
func (w *world) clog(link [2]int, until int64) {
	a, b := link[0], link[1]
	w.network.clogs[a][b] = max(w.network.clogs[a][b], until)
	if !w.profile.oneWay {
		w.network.clogs[b][a] = max(w.network.clogs[b][a], until)
	}
}

// park holds back one kind of message on one link until park is called again. All other messages
// pass, so an acknowledgement can arrive after the leadership that it belongs to has ended.
func (w *world) park() {
	w.network.unpark()
	if len(w.nodes) < 2 || w.rand.oneIn(3) {
		return
	}
	from := w.anyNode()
	to := w.anyNodeOrLeader()
	w.marks.hit(markParked)
	m := messageKind(1 + w.rand.IntN(int(numMessageKinds)-1))
	w.network.parked = parked{from: from, to: to, kind: m}
	w.hashMessage("FAULT: holds back to", m, from, to, nil)
	w.printf("FAULT: the link %v->%v holds back each %s", from, to, messageNames[m])
}

// mute drops all packets from n for a while. The server still receives packets.
func (w *world) mute(n *node) {
	w.marks.hit(markPartition)
	w.traceEvent("FAULT: it is not heard", n)
	for k := range w.nodes {
		w.network.cut[n.place][k] = true
	}
	w.scheduleFaultEnd(w.rand.between(100, 1200)*millisecond, func() { clear(w.network.cut[n.place]) })
}

// isolateBriefly isolates n for a random time, which usually lets the other servers elect a leader.
func (w *world) isolateBriefly(n *node) { w.isolateFor(n, w.rand.between(100, 1200)*millisecond) }

// isolateFor isolates n for the given duration.
func (w *world) isolateFor(n *node, duration int64) {
	w.isolate(n)
	w.scheduleFaultEnd(duration, func() {
		for _, o := range w.nodes {
			w.connect(n, o)
		}
	})
}

// isolate cuts all links to and from n.
func (w *world) isolate(n *node) {
	w.marks.hit(markPartition)
	w.traceEvent("FAULT: isolated", n)
	for k := range w.nodes {
		w.network.cut[n.place][k], w.network.cut[k][n.place] = true, true
	}
}

// connect restores both directions of the link between a and b.
func (w *world) connect(a, b *node) {
	w.network.cut[a.place][b.place], w.network.cut[b.place][a.place] = false, false
}

// link lists the packets in flight from one server to another, oldest first. It is used only if
// the profile limits their number.
type link []*packet

type packet struct{ lost bool }

// enter adds a packet to a link. If the link is full, its oldest packet is lost. If links have no
// limit, enter returns nil.
func (nw *network) enter(from, to *node) *packet {
	capacity := nw.w.profile.linkCapacity
	if capacity == 0 || nw.w.faultFree {
		return nil
	}
	l := &nw.links[from.place][to.place]
	if len(*l) >= capacity {
		nw.w.marks.hit(markLinkFull)
		(*l)[0].lost = true
		*l = (*l)[1:]
	}
	p := &packet{}
	*l = append(*l, p)
	return p
}

// leave removes a packet from its link. It returns false if the packet was lost to an overflow.
func (nw *network) leave(from, to *node, p *packet) bool {
	if p == nil {
		return true
	}
	l := &nw.links[from.place][to.place]
	*l = slices.DeleteFunc(*l, func(o *packet) bool { return o == p })
	return !p.lost
}
