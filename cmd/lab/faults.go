package lab

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	faultsLast      = 12 * time.Second
	longestDowntime = 2 * time.Second
	// electionTime is usually enough to replace a leader.
	electionTime = 1200 * ms
)

func (w *world) injectFaults() {
	random := w.random("faults")
	for w.now() < faultsLast {
		w.sleep(50*ms + upTo(random, 850*ms))
		w.sleep(w.noFaultUntil - w.now())
		// Most faults hit the latest leader, because Raft's narrow races need several leaders in a row.
		target := pick(random, w.lastLeader, w.lastLeader, pick(random, w.nodes...))
		if w.Part >= crashesPart && chance(random, 0.3) {
			w.injectCrash(target, random)
		} else {
			w.injectNetworkFault(target, random)
		}
	}
	w.heal()
	w.milestone("the faults end")
	w.isCalm = true
	w.weather = weather{delay: w.weather.delay, joinDelay: ms}
}

func (w *world) injectNetworkFault(target *node, random *rand.Rand) {
	other := pick(random, w.nodes...)
	switch random.IntN(9) {
	case 0, 1:
		w.heal()
	case 2:
		w.isolate(target, other)
	case 3, 4:
		w.isolate(target)
	case 5:
		if other != target {
			w.milestone("the network also drops the messages from %v to %v", other, target)
			w.isCut[link{other, target}] = true
			w.recordCuts()
		}
	case 6:
		w.isolate(target)
		w.burst(target, random)
	case 7:
		w.isolate(target, other)
		w.burst(target, random)
		w.sleep(electionTime)
	case 8:
		w.stageStaleRead(target)
	}
}

func (w *world) injectCrash(target *node, random *rand.Rand) {
	const stepsOfThreeSaves = 12
	switch random.IntN(3) {
	case 0:
		w.crash(target)
	case 1:
		target.process.stepsUntilCrash = 1 + random.IntN(stepsOfThreeSaves)
	case 2:
		for _, n := range w.nodes {
			if chance(random, 0.7) {
				w.crash(n)
			}
		}
	}
}

func (w *world) heal() {
	if len(w.isCut) > 0 {
		w.milestone("the network is whole again")
	}
	clear(w.isCut)
	w.recordCuts()
}

// isolate separates a group from the other nodes, and repairs all other links.
func (w *world) isolate(group ...*node) {
	var inside, outside []*node
	for _, n := range w.nodes {
		if slices.Contains(group, n) {
			inside = append(inside, n)
		} else {
			outside = append(outside, n)
		}
	}
	if len(outside) == 0 {
		w.heal()
		return
	}
	w.milestone("the network splits into %v and %v", inside, outside)
	clear(w.isCut)
	for _, a := range inside {
		for _, b := range outside {
			w.isCut[link{a, b}] = true
			w.isCut[link{b, a}] = true
		}
	}
	w.recordCuts()
}

// crash ends a node's process, and starts another process later.
func (w *world) crash(n *node) {
	if w.Part < crashesPart || w.isCalm || !n.process.isUp() {
		return
	}
	n.process.isDead = true
	random := w.random("crash", n.ID)
	if chance(random, 0.3) {
		w.milestone("%v crashes", n)
	} else {
		w.milestone("%v loses power", n)
		w.losePower(n, random)
	}
	w.recordRole(n, "down")
	downtime := upTo(random, pick(random, 10*ms, 300*ms, longestDowntime))
	w.after(downtime, func() { w.boot(n) })
}

// harassNewLeader cuts off some leaders right after their election, when they have reached only some followers.
func (w *world) harassNewLeader(n *node) {
	random := w.random("new leader", n.ID)
	w.sleep(upTo(random, 4*w.weather.delay))
	if !chance(random, w.weather.harassed) {
		return
	}
	companion := pick(random, n, pick(random, w.nodes...))
	w.isolate(n, companion)
	if chance(random, 0.3) {
		w.burst(n, random)
	}
}

// harassNewMember lets some changes of members reach only the new member, which then restarts.
func (w *world) harassNewMember(leader, newcomer *node) {
	random := w.random("new member", newcomer.ID)
	isOnlyChance := newcomer.dropsJoinFlag && !w.isCalm // After its restart, the node will not ask again.
	if isOnlyChance || chance(random, w.weather.harassed/2) {
		w.noFaultUntil = w.now() + electionTime
		w.isolate(leader, newcomer)
		w.after(upTo(random, electionTime), func() { w.crash(newcomer) })
	}
}
