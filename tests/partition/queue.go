package partition

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	// placeKept is a little less than the time for which a waiter keeps its place without a poll.
	placeKept = 1500 * time.Millisecond
	// turnBound is how long a turn may last: 2 s as documented, plus slack.
	turnBound = 4 * time.Second
)

// queueWaiters has three raw clients queue for a free lock, again and again. The first one never uses its turn, which
// must then pass to the second one.
func queueWaiters(r *run) {
	c := r.newHTTPClient(fairness, "waiters", 0, time.Second)
	for round := 0; r.running(); round++ {
		c.nextNode()
		key := fmt.Sprint("queue/", round)
		before := c.send(http.MethodGet, "/get?key="+key, "")
		if before.Outcome != succeeded || before.leadership() == "" {
			continue
		}
		problem, ops, complete := awaitSecondTurn(c, key)
		after := c.send(http.MethodGet, "/get?key="+key, "")
		if !complete || after.Outcome != succeeded || after.leadership() != before.leadership() { // a new leader has empty queues
			continue
		}
		c.checked(fairness, 1)
		if problem != "" {
			c.violate(fairness, problem, ops...)
		}
	}
}

// awaitSecondTurn polls for all waiters until the turn has passed on. The round is incomplete if a waiter may have
// lost its place.
func awaitSecondTurn(c *httpClient, key string) (problem string, joins []op, complete bool) {
	begin, lastRound := c.now(), c.now()
	for c.ctx.Err() == nil {
		thisRound := c.now()
		for _, waiter := range []string{"first", "second", "third"} {
			resp := c.send(http.MethodPost, "/v1/queue?key="+key+"&waiter="+waiter, "")
			if resp.Outcome != succeeded || c.now()-lastRound > placeKept {
				return "", nil, false
			}
			poll := resp.as("the %s waiter polls → %s", waiter, strings.TrimSpace(resp.body))
			switch hasTurn := strings.Contains(resp.body, "true"); {
			case hasTurn && waiter == "second":
				return "", nil, true
			case hasTurn && waiter == "third":
				return "a waiter got its turn before an earlier one", append(joins, poll), true
			case hasTurn && c.overdue(begin, turnBound):
				return fmt.Sprintf("an unused turn lasted for %v", turnBound), append(joins, poll), true
			case len(joins) < 3:
				joins = append(joins, poll)
			}
		}
		lastRound = thisRound
		c.sleep(400 * time.Millisecond)
	}
	return "", nil, false
}
