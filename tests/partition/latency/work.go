package latency

// This file says how long each request would ideally take. It repeats the table of round trips and fsyncs in
// cmd/dbdb/docs/sizing.md. bound.go adds the allowances that turn this ideal time into a bound.

import "time"

// work counts what a request must wait for in sequence. Whatever happens in parallel counts once.
type work struct {
	clientRoundTrips int // between the client and its node
	roundTrips       int // between nodes
	fsyncs           int
	bytes            int           // the size of the value that the request carries
	distance         time.Duration // the further time that a distant client needs for all its round trips
}

// then returns the work of w, followed by next.
func (w work) then(next work) work {
	w.clientRoundTrips += next.clientRoundTrips
	w.roundTrips += next.roundTrips
	w.fsyncs += next.fsyncs
	w.bytes += next.bytes
	w.distance += next.distance
	return w
}

// Speeds has the longest round trips and the longest fsync that occur during a measurement.
type Speeds struct {
	RoundTrip       time.Duration // between nodes
	ClientRoundTrip time.Duration // between a client and its node
	Fsync           time.Duration
}

// byteTime is how long a link of 1 Gbit/s takes for a byte.
const byteTime = 8 * time.Nanosecond

// ideal returns the time that the work takes if it never waits for anything else.
func (s Speeds) ideal(w work) time.Duration {
	total := time.Duration(w.clientRoundTrips)*s.ClientRoundTrip + w.distance
	total += time.Duration(w.roundTrips) * s.RoundTrip
	total += time.Duration(w.fsyncs) * s.Fsync
	hops := w.clientRoundTrips + w.roundTrips // The value travels once in each round trip.
	total += time.Duration(hops*w.bytes) * byteTime
	return total
}

// measurement has the conditions under which requests are timed. Its methods return the work of a request that a client
// sends to a given node.
type measurement struct {
	Speeds
	leader      int
	clusterSize int
}

// anyFollower can be passed as a node that is not the leader.
const anyFollower = -1

// leaderWork is the work of a request that the leader answers from its memory. A follower must forward such a request.
func (m measurement) leaderWork(node int) work {
	if node == m.leader {
		return work{clientRoundTrips: 1}
	}
	return work{clientRoundTrips: 1, roundTrips: 1}
}

// majorityWork is the work of a request for which the leader must also hear from a majority.
func (m measurement) majorityWork(node int) work {
	return m.leaderWork(node).then(work{roundTrips: 1})
}

// renewalWork is the work of restarting a key's TTL. It needs a majority, but no disk.
func (m measurement) renewalWork(node int) work { return m.majorityWork(node) }

// writeWork is the work of a write. The nodes of the majority store the entry at the same time, so one fsync counts.
func (m measurement) writeWork(node, bytes int) work {
	return m.majorityWork(node).then(work{fsyncs: 1, bytes: bytes})
}

// smallWriteWork is the work of a write whose value is too small to matter.
func (m measurement) smallWriteWork(node int) work { return m.writeWork(node, 0) }

// readWork is the work of a linearizable read, for which a majority must confirm that the leader still leads.
func (m measurement) readWork(node int) work {
	if node == m.leader {
		return m.majorityWork(node)
	}
	// The table has no fsync for a read, because it describes an idle cluster. Under load, a follower learns that a
	// recent write is committed only once it has stored that write.
	ownFsync := work{fsyncs: 1}
	// In a small cluster, the follower and the leader are a majority, so the leader need not ask any other node.
	isMajorityWithLeader := m.clusterSize <= 3
	if isMajorityWithLeader {
		return m.leaderWork(node).then(ownFsync)
	}
	return m.majorityWork(node).then(ownFsync)
}

// kindAt adds a node's role to the name of a kind of request. The roles are judged separately, so that the slow requests
// of one role cannot hide among the fast requests of the other.
func (m measurement) kindAt(k kind, node int) kind {
	if node == m.leader {
		k.name += " at the leader"
	} else {
		k.name += " at a follower"
	}
	return k
}
