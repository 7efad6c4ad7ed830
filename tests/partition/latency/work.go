package latency

// This file says how long each request would ideally take. It repeats the table of round trips and fsyncs in
// cmd/dbdb/docs/deployment.md.

import "time"

// work is what a request must wait for, one step after the other.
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

// askLeader is the work of a request that the leader answers from its memory. A follower must forward such a request.
func (m measurement) askLeader(node int) work {
	if node == m.leader {
		return work{clientRoundTrips: 1}
	}
	return work{clientRoundTrips: 1, roundTrips: 1}
}

// askMajority is the work of a request for which the leader must also hear from a majority.
func (m measurement) askMajority(node int) work {
	return m.askLeader(node).then(work{roundTrips: 1})
}

// renewal is the work of restarting a key's TTL. It needs a majority, but no disk.
func (m measurement) renewal(node int) work { return m.askMajority(node) }

// write is the work of a write. The nodes of the majority store the entry at the same time, so one fsync counts.
func (m measurement) write(node, bytes int) work {
	return m.askMajority(node).then(work{fsyncs: 1, bytes: bytes})
}

// smallWrite is the work of a write whose value is too small to matter.
func (m measurement) smallWrite(node int) work { return m.write(node, 0) }

// read is the work of a linearizable read, for which a majority must confirm that the leader still leads.
func (m measurement) read(node int) work {
	if node == m.leader {
		return m.askMajority(node)
	}
	// The table has no fsync for a read, because it describes an idle cluster. Under load, a follower learns that a
	// recent write is committed only once it has stored that write.
	ownFsync := work{fsyncs: 1}
	isMajorityWithLeader := m.clusterSize <= 3
	if isMajorityWithLeader {
		return m.askLeader(node).then(ownFsync)
	}
	return m.askMajority(node).then(ownFsync)
}

// kindAt adds a node's role to the name of a kind of request. The roles are judged separately, so that the slow requests
// of one role cannot hide among the fast requests of the other.
func (m measurement) kindAt(requests string, node int) string {
	if node == m.leader {
		return requests + " at the leader"
	}
	return requests + " at a follower"
}
