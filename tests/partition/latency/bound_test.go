package latency

// This file tests the bounds, and the judge of timed requests, on made-up samples.

import (
	"slices"
	"testing"
	"time"

	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
)

const (
	ms = time.Millisecond
	// testBound is the bound of every sample in these tests.
	testBound = 100 * ms

	// These are durations of requests. Only the last exceeds the bound by enough to count as a stall.
	quick       = 1 * ms
	overdue     = 2 * testBound
	veryOverdue = 5 * testBound
	stalled     = 3 * time.Second
)

// requests returns count successful requests of one kind, each of which took the given time.
func requests(count int, name string, took time.Duration) []sample {
	s := sample{Op: history.Op{Return: took, Outcome: history.Succeeded}, kind: kind{name: name}, bound: testBound}
	return slices.Repeat([]sample{s}, count)
}

func TestBoundFollowsTheSpeeds(t *testing.T) {
	const (
		leader, follower = 0, 1
		clientRoundTrip  = 1 * ms
		roundTrip        = 20 * ms
		fsync            = 5 * ms
	)
	speeds := Speeds{RoundTrip: roundTrip, ClientRoundTrip: clientRoundTrip, Fsync: fsync}
	m := measurement{Speeds: speeds, leader: leader, clusterSize: 5}
	tests := []struct {
		name  string
		work  work
		ideal time.Duration
	}{
		{"write at the leader", m.smallWriteWork(leader), clientRoundTrip + roundTrip + fsync},
		{"write at a follower", m.smallWriteWork(follower), clientRoundTrip + 2*roundTrip + fsync},
		{"read at the leader", m.readWork(leader), clientRoundTrip + roundTrip},
	}
	for _, test := range tests {
		assert.Equal(t, 2*test.ideal+boundSlack, m.bound(test.work), test.name)
	}
}

func TestOneInTenRequestsMayBeLate(t *testing.T) {
	samples := slices.Concat(requests(90, "writes", testBound), requests(10, "writes", veryOverdue))

	problem, _ := judge(samples, boundsAndStalls)

	assert.Empty(t, problem)
}

func TestManyRequestsMayNotBeEvenSlightlyLate(t *testing.T) {
	samples := slices.Concat(requests(85, "writes", testBound), requests(15, "writes", testBound+ms))

	problem, _ := judge(samples, boundsAndStalls)

	assert.Contains(t, problem, "15 of 100 writes")
}

func TestOneKindCannotHideAmongAnother(t *testing.T) {
	samples := slices.Concat(requests(1000, "reads", quick), requests(5, "watches", overdue))

	problem, _ := judge(samples, boundsAndStalls)

	assert.Contains(t, problem, "5 of 5 watches")
}

func TestStallsOnlyAllowsLateRequests(t *testing.T) {
	samples := requests(10, "long polls", veryOverdue)

	problem, _ := judge(samples, stallsOnly)

	assert.Empty(t, problem)
}

func TestStallsOnlyReportsASingleStall(t *testing.T) {
	samples := slices.Concat(requests(99, "long polls", quick), requests(1, "long polls", stalled))

	problem, _ := judge(samples, stallsOnly)

	assert.Contains(t, problem, "stalled")
}

func TestSlowWritesAreNotBlamedOnTheRequestsThatWaitForThem(t *testing.T) {
	write := sample{Op: history.Op{Return: overdue}, kind: kind{name: "writes at the leader", isWrite: true}, bound: testBound}
	samples := slices.Concat(requests(20, "long polls", overdue), requests(20, "watches", overdue), slices.Repeat([]sample{write}, 20))

	problem, _ := judge(samples, boundsAndStalls)

	assert.Contains(t, problem, "writes at the leader")
}

func TestQuickRejectionIsAFailureButSlowSuccessIsNot(t *testing.T) {
	rejected := sample{Op: history.Op{Return: quick, Outcome: history.Failed}, kind: kind{name: "writes", isWrite: true}, bound: testBound}
	samples := append(requests(5, "reads", time.Minute), rejected)

	failure := findFailure(samples)

	assert.Equal(t, &rejected, failure)
}
