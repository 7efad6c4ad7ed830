package history

// Limit is a limit of dbdb that a burst exceeds. Most of them show in an error. The limits that only make a request
// wait, such as a session's slots, are not listed, because no client can see them.
type Limit string

// The limits. Each has the name of the code that enforces it.
const (
	ClientPermits Limit = "the Go client's calls in flight (awaitPermit)"
	NodeRequests  Limit = "a node's requests (MaxRequests)"
	NodeReads     Limit = "a node's reads (MaxReads)"
	PendingCalls  Limit = "a follower's calls to its leader (maxPendingCalls)"
	Backlog       Limit = "uncommitted entries (MaxUncommittedBytes)"
	UnsavedBytes  Limit = "unsaved entries (MaxUnsavedBytes)"
	WriteBudget   Limit = "large writes (writeBudget)"
	LargeRequests Limit = "large requests (largeRequestBudget)"
	LongRequests  Limit = "watches (MaxWatches)"
	QueueWaits    Limit = "long polls (maxQueueWaits)"
	QueueBytes    Limit = "lock queues (maxQueueBytes)"
	Sessions      Limit = "sessions (MaxSessions)" // counted from the restarts
)

var limits = []Limit{
	ClientPermits, NodeRequests, NodeReads, PendingCalls, Backlog, UnsavedBytes, WriteBudget, LargeRequests,
	LongRequests, QueueWaits, QueueBytes, Sessions,
}

// seedsForAllLimits is so many seeds that each burst occurs at least twenty times.
const seedsForAllLimits = 800

// MissedLimits returns the limits that a long campaign has not reached. Their bursts no longer test anything.
func (r Result) MissedLimits() (missed []Limit) {
	if r.Campaign.Runs < seedsForAllLimits || r.Partial || len(r.Violations) > 0 {
		return nil
	}
	for _, limit := range limits {
		if !r.Reached[limit] {
			missed = append(missed, limit)
		}
	}
	return missed
}
