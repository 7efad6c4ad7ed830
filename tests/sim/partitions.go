package sim

import "fmt"

// This file injects the faults that affect whole links. A link that is cut loses its packets, and a
// link that is clogged delays them. Each direction between two servers is a separate link. The
// network's tables are indexed by the places of the sender and the receiver in world.nodes.

// partitionShape says how a partition divides the servers.
type partitionShape int

const (
	leaderIsolated   partitionShape = iota // The leader is alone on its side.
	anyIsolated                            // A random server is alone on its side.
	bridgedSplit                           // The split is random, and one server still reaches both sides.
	randomSplit                            // Each server is on a random side.
	randomSplitAgain                       // This repeats randomSplit, to make that shape twice as likely.
	downwardSplit                          // The split is random, and packets still reach lower-numbered servers.

	numPartitionShapes
)

// partitionSide says on which side of a partition a server is.
type partitionSide int

const (
	neitherSide partitionSide = iota // A server on neither side is a bridge, which reaches both sides.
	leftSide
	rightSide
)

// ringOneIn says that one in this many partitions is a ring, in a run that has rings.
const ringOneIn = 3

// partition splits the network in a random way, and schedules the end of the partition.
func (w *world) partition() {
	shape := partitionShape(w.rand.IntN(int(numPartitionShapes)))
	w.marks.hit(markPartition)
	w.hashEvent("FAULT: partition", nil, uint64(shape))
	duration := 50*millisecond + w.rand.exponential(w.profile.partitionMean)
	w.scheduleFaultEnd(duration, func() {
		w.traceEvent("the partition ends", nil)
		w.network.endPartitions()
	})
	formedRing := false
	if w.profile.rings && w.rand.oneIn(ringOneIn) {
		formedRing = w.formRing()
	}
	if !formedRing {
		w.splitNetwork(shape)
	}
	w.printf("FAULT: a partition cuts%s", w.cutsText())
}

// splitNetwork divides the servers into two sides, and cuts the links between the sides.
func (w *world) splitNetwork(shape partitionShape) {
	sides := w.drawSides(shape)
	heardSide := neitherSide // In a one-way partition, the packets from this side still cross.
	if w.profile.oneWay {
		w.marks.hit(markOneWay)
		heardSide = w.rand.drawFrom(leftSide, rightSide)
	}
	for _, from := range w.nodes {
		for _, to := range w.nodes {
			fromSide, toSide := sides[from.place], sides[to.place]
			crosses := fromSide != toSide && fromSide != neitherSide && toSide != neitherSide
			staysOpen := fromSide == heardSide || (shape == downwardSplit && from.place > to.place)
			if crosses && !staysOpen {
				w.network.cut[from.place][to.place] = true
			}
		}
	}
}

// drawSides returns the side of each server in a partition of the given shape.
func (w *world) drawSides(shape partitionShape) []partitionSide {
	sides := make([]partitionSide, len(w.nodes))
	for place := range sides {
		sides[place] = w.rand.drawFrom(leftSide, rightSide)
	}
	chosen := w.anyNode() // Some shapes isolate this server, or make it the bridge.
	leader := w.leader()
	if shape == leaderIsolated && leader != nil {
		chosen = leader
	}
	switch shape {
	case leaderIsolated, anyIsolated:
		for place := range sides {
			sides[place] = leftSide
		}
		sides[chosen.place] = rightSide
	case bridgedSplit:
		sides[chosen.place] = neitherSide
	}
	return sides
}

// formRing cuts the network so that each server hears a majority, but no two servers hear the same
// majority (Jepsen's majorities-ring). It returns false if there are too few servers.
//
// The servers form a ring in random order. If links are cut in both directions, which needs at
// least four servers, each server hears its nearest neighbours on both sides. Otherwise each
// server hears the servers that follow it in the ring.
func (w *world) formRing() bool {
	order := w.wantedNodes()
	n := len(order)
	if n < 3 {
		return false
	}
	w.rand.shuffleSlice(order)
	// A server and n/2 others are a majority. So it needs half of those, rounded up, on each side.
	near := (n/2 + 1) / 2
	oneWay := w.profile.oneWay || n == 3
	for i, from := range order {
		for j, to := range order {
			away := (i - j + n) % n // The sender is this far ahead of the receiver in the ring.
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

// linkEnds identifies a link by the places of its sender and its receiver.
type linkEnds struct{ from, to int }

// swizzle clogs random links one after another, and unclogs them in a different random order
// (FoundationDB's swizzle-clog). Old packets then arrive together with much newer packets.
func (w *world) swizzle() {
	// Each pair of servers is chosen half of the time. With one-way faults, so is each direction.
	var links []linkEnds
	for a := range w.nodes {
		for b := range a {
			if w.rand.oneIn(2) {
				links = append(links, linkEnds{from: a, to: b})
			}
			if w.profile.oneWay && w.rand.oneIn(2) {
				links = append(links, linkEnds{from: b, to: a})
			}
		}
	}
	if len(links) == 0 {
		return
	}
	w.marks.hit(markSwizzle)
	w.hashEvent("FAULT: stops links one after the other", nil, uint64(len(links)))
	w.printf("FAULT: %d links stop one after the other", len(links))
	interval := w.rand.between(10, 1500) * millisecond / int64(len(links))
	w.rand.shuffleSlice(links) // The links are unclogged in this order.
	clogOrder := w.rand.Perm(len(links))
	allCloggedAt := w.now + int64(len(links))*interval
	for turn, i := range clogOrder {
		uncloggedAt := allCloggedAt + int64(i)*interval
		w.schedule(int64(turn)*interval, func() {
			if !w.faultsEnded {
				w.clog(links[i], uncloggedAt)
			}
		})
	}
}

// clog holds back the packets on a link until the given time. It clogs both directions, unless the
// profile asks for one-way faults.
func (w *world) clog(l linkEnds, until int64) {
	cloggedUntil := w.network.cloggedUntil
	cloggedUntil[l.from][l.to] = max(cloggedUntil[l.from][l.to], until)
	if !w.profile.oneWay {
		cloggedUntil[l.to][l.from] = max(cloggedUntil[l.to][l.from], until)
	}
}

// holdBackMessages releases the messages that its previous call has held back. It then usually holds
// back one kind of message on one link. All other messages pass, so an acknowledgement can arrive after
// the leadership that it belongs to has ended.
func (w *world) holdBackMessages() {
	w.network.releaseHeld()
	holdsAgain := len(w.nodes) >= 2 && w.rand.twoInThree()
	if !holdsAgain {
		return
	}
	from := w.anyNode()
	to := w.anyNodeOrLeader()
	w.marks.hit(markHeldBack)
	kind := messageKind(1 + w.rand.IntN(int(numMessageKinds)-1)) // This is any kind but noMessage.
	w.network.held = heldPackets{from: from, to: to, kind: kind}
	w.hashMessage("FAULT: holds back to", kind, from, to, nil)
	w.printf("FAULT: the link %v->%v holds back each %s", from, to, messageNames[kind])
}

// mute drops all packets from n for a while. The server still receives packets.
func (w *world) mute(n *node) {
	w.marks.hit(markPartition)
	w.traceEvent("FAULT: it is not heard", n)
	for k := range w.nodes {
		w.network.cut[n.place][k] = true
	}
	w.scheduleFaultEnd(w.drawBriefOutage(), func() { clear(w.network.cut[n.place]) })
}

// drawBriefOutage draws a time that usually lets the other servers elect a leader.
func (w *world) drawBriefOutage() int64 { return w.rand.between(100, 1200) * millisecond }

func (w *world) isolateBriefly(n *node) { w.isolateFor(n, w.drawBriefOutage()) }

// isolateFor isolates n for the given duration.
func (w *world) isolateFor(n *node, duration int64) {
	w.isolate(n)
	w.scheduleFaultEnd(duration, func() {
		for _, other := range w.nodes {
			w.connect(n, other)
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

// cutsText lists the links that are cut, as in " n1<->n2 n3->n1".
func (w *world) cutsText() string {
	text := ""
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			forward, backward := w.network.cut[a.place][b.place], w.network.cut[b.place][a.place]
			switch {
			case forward && !backward:
				text += fmt.Sprintf(" %s->%s", a.id, b.id)
			case forward && a.place < b.place:
				text += fmt.Sprintf(" %s<->%s", a.id, b.id)
			}
		}
	}
	if text == "" {
		return " no link"
	}
	return text
}
