package workload

// This file checks fairness: the waiters for a lock get their turns in order, and a waiter that does not take the free
// lock loses its turn.
//
// Three waiters join the queue of a free lock, and keep polling. The first waiter gets the turn, but never takes the
// lock. The turn must soon pass on, and it must go to the second waiter.
//
// The file is the worked example of tests/README.md, and shows the steps of every workload: send requests while the run
// lasts, skip what a fault has left without a result, count each check, and report a violation with its evidence.

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

const (
	// queuePollInterval is the pause after all waiters have polled.
	queuePollInterval = 400 * time.Millisecond
	// maxPollGap is a little less than the time for which a waiter keeps its place without a poll.
	maxPollGap = 1500 * time.Millisecond
	// turnBound is how long a turn may last: 2 s as documented, plus slack.
	turnBound = 4 * time.Second
)

// queueWaiters plays round after round, each with a new lock and at the next node.
func queueWaiters(env *run.Env) {
	c := env.NewHTTPClient(history.Fairness, "waiters", firstNode, time.Second)
	for round := 0; env.Running(); round++ {
		c.NextNode()
		key := fmt.Sprint("queue/", round)

		// A new leader has empty queues, so a round counts only if one leader lasts through it. The responses to a
		// read before and after the round name the leader and its term.
		before := c.Send(http.MethodGet, "/get?key="+key, "")
		if before.Outcome != history.Succeeded || before.Leadership() == "" {
			continue
		}
		unfair, isConclusive := awaitSecondTurn(c, key)
		after := c.Send(http.MethodGet, "/get?key="+key, "")
		hasSameLeader := after.Outcome == history.Succeeded && after.Leadership() == before.Leadership()
		if !isConclusive || !hasSameLeader {
			continue
		}

		c.Checked(history.Fairness, 1)
		if unfair != nil {
			c.Violate(unfair.kind, history.Fairness, unfair.summary, unfair.polls...)
		}
	}
}

// unfairness is a violation that counts only if the leader has stayed the same.
type unfairness struct {
	kind    verdict.Kind
	summary string
	polls   []history.Op // the evidence
}

// awaitSecondTurn polls for all waiters until the turn passes on, or is overdue. It returns nil if the second waiter
// gets the turn. The round is inconclusive if a poll fails or is late, because a waiter may then have lost its place.
func awaitSecondTurn(c *run.HTTPClient, key string) (unfair *unfairness, isConclusive bool) {
	waiters := []string{"first", "second", "third"}
	var joins []history.Op // A waiter joins the queue with its first poll.
	begin := c.Now()
	previousPollsBegan := begin
	for c.Ctx.Err() == nil {
		pollsBegan := c.Now()
		for _, waiter := range waiters {
			resp := c.Send(http.MethodPost, "/v1/queue?key="+key+"&waiter="+waiter, "")
			isLate := c.Now()-previousPollsBegan > maxPollGap // This waiter's previous poll was sent no earlier.
			if resp.Outcome != history.Succeeded || isLate {
				return nil, false
			}
			poll := resp.As("the %s waiter polls → %s", waiter, strings.TrimSpace(resp.Body))
			hasTurn := strings.Contains(resp.Body, "true") // The body is {"turn":true} or {"turn":false}.
			switch {
			case hasTurn && waiter == "second":
				return nil, true
			case hasTurn && waiter == "third":
				summary := "a waiter got its turn before an earlier one"
				return &unfairness{verdict.WrongResult, summary, append(joins, poll)}, true
			case hasTurn && c.Overdue(begin, turnBound): // The first waiter still has the turn.
				summary := fmt.Sprintf("an unused turn lasted for %v", turnBound)
				return &unfairness{verdict.NoProgress, summary, append(joins, poll)}, true
			case len(joins) < len(waiters):
				joins = append(joins, poll)
			}
		}
		previousPollsBegan = pollsBegan
		c.Sleep(queuePollInterval)
	}
	return nil, false
}
