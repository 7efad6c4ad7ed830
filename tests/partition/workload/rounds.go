package workload

// This file is the workload for operations: each operation of package spec does what spec.Apply says.
//
// The workload runs in rounds, each on a fresh key. A round has a few turns. In each turn, a client reads the key, and
// then two clients send an operation each, at about the same time. After the faults, every node is asked for the keys
// of all rounds, and one more operation must get a result. Package model judges the rounds after the run.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/partition/spec"
	"dbdb/tests/testkit"
)

const (
	allRoundsPrefix = "spec/"
	roundPrefix     = allRoundsPrefix + "%d/" // The keys of a round begin with its number.

	turnsPerRound = 4
	writesPerTurn = 2
	// maxUnknownOutcomes ends a round early. Each unknown outcome multiplies the orders that the checker must try. It
	// also hides bugs: beside an increment with an unknown outcome, another increment may add 2 unnoticed.
	maxUnknownOutcomes = 5
)

// sendOperations runs rounds until the faults end, and then checks the healed cluster.
func sendOperations(env *run.Env) {
	var writers []*run.HTTPClient
	for k := range writesPerTurn {
		c := env.NewHTTPClient(history.Operations, fmt.Sprint("writer ", k+1), firstNode, time.Second)
		c.JudgesRejections = true // A new operation may reject a stored value, with a status of its own.
		writers = append(writers, c)
	}
	reader := env.NewHTTPClient(history.Operations, "reader", firstNode, time.Second)
	var rounds []model.Round
	for env.Running() {
		rounds = append(rounds, runRound(len(rounds), reader, writers))
	}

	// Since a round has ended, a node may have replayed its operations, or got their effects from a snapshot.
	for node := range env.Size {
		c := env.NewHTTPClient(history.Operations, "final reader", node, run.NodeTimeout)
		var scan run.Response
		hasScanned := env.Await(c.String()+" lists keys", func() bool {
			scan = c.Send(http.MethodGet, scanPath(model.Query{Prefix: allRoundsPrefix}), "")
			return scan.Outcome == history.Succeeded
		})
		if !hasScanned {
			break
		}
		found := valuesByRound(scan)
		for number := range rounds {
			rounds[number] = append(rounds[number], newRead(scan, found[number]))
		}
	}
	for _, round := range rounds {
		env.Checked(history.Operations, len(round))
		env.Recorded.AddRound(round)
	}
	awaitResult(env)
}

// awaitResult requires the healthy cluster to decide one more operation. Faults excuse any 503 or timeout, so an operation
// that never gets another response would otherwise pass. No round has this key, so its retries need no model.
func awaitResult(env *run.Env) {
	c := env.NewHTTPClient(history.Operations, "final writer", firstNode, run.NodeTimeout)
	c.JudgesRejections = true
	body, err := json.Marshal(spec.Draw(allRoundsPrefix + "last/x"))
	testkit.Must(err)
	env.Await(fmt.Sprintf("%s gets a result", body), func() bool {
		c.NextNode()
		resp := c.Send(http.MethodPost, "/apply", string(body))
		isStoreFull := resp.Code() == api.QuotaExceeded.Code
		return resp.Outcome == history.Succeeded || c.IsRejection(resp) || isStoreFull
	})
}

// runRound sends a few operations on a fresh key. It returns those that may have had an effect, and the reads.
func runRound(number int, reader *run.HTTPClient, writers []*run.HTTPClient) (round model.Round) {
	prefix := fmt.Sprintf(roundPrefix, number)
	read := func() (position string) {
		reader.Think(60 * time.Millisecond)
		reader.Node = rand.IntN(reader.Size)
		scan := reader.Send(http.MethodGet, scanPath(model.Query{Prefix: prefix}), "")
		if scan.Outcome == history.Succeeded {
			round = append(round, newRead(scan, valuesByRound(scan)[number]))
		}
		return scan.Header.Get("Dbdb-Position")
	}

	position := read()
	unknownOutcomes := 0
	for range turnsPerRound {
		if !reader.Running() || unknownOutcomes+len(writers) > maxUnknownOutcomes {
			break
		}
		writes := make([]model.Request, len(writers))
		testkit.Concurrently(len(writers), func(k int) {
			writers[k].Think(time.Millisecond)
			writes[k] = sendOperation(writers[k], spec.Draw(prefix+"x"), position)
		})
		slices.SortFunc(writes, func(a, b model.Request) int { return cmp.Compare(a.Return, b.Return) })
		for _, w := range writes {
			if w.Outcome == history.Unknown {
				unknownOutcomes++
			}
			// A write that has failed had no effect. That includes a refusal for the quota.
			if w.Outcome != history.Failed {
				round = append(round, w)
			}
		}
		position = read()
	}
	return round
}

// sendOperation sends half of the operations once, and the others with retries. A safe retry needs a position (see
// doc.go), which is missing if the last read has failed.
func sendOperation(c *run.HTTPClient, o spec.Operation, position string) model.Request {
	body, err := json.Marshal(o)
	testkit.Must(err)
	c.Node = rand.IntN(c.Size)
	var resp run.Response
	if position == "" || run.OneIn(2) {
		resp = c.Send(http.MethodPost, "/apply", string(body))
		resp.Text = string(body)
	} else {
		header := run.IdempotencyKey()
		header.Set("Dbdb-Position", position)
		resp = sendWithRetries(c, header, string(body))
	}

	isRejected := c.IsRejection(resp)
	if isRejected {
		resp.Text += fmt.Sprintf(" → rejected with %d %s", resp.Status, resp.Code())
	}
	return model.Request{Op: resp.Op, Write: &o, IsRejected: isRejected}
}

// sendWithRetries repeats a write at the next node while its outcome is unknown. It returns the last response, as one
// operation that began with the first attempt.
func sendWithRetries(c *run.HTTPClient, header http.Header, body string) run.Response {
	const maxAttempts = 3
	resp := c.SendWith(header, http.MethodPost, "/apply", body)
	resp.Text = body
	// Faults rarely lose just the response, so the client also pretends that some responses were lost.
	if resp.Outcome == history.Succeeded && run.OneIn(4) {
		resp.Outcome = history.Unknown
	}
	firstCall := resp.Call
	for attempt := 2; attempt <= maxAttempts && resp.Outcome == history.Unknown; attempt++ {
		c.NextNode()
		resp = c.SendWith(header, http.MethodPost, "/apply", body)
		resp.Call = firstCall
		resp.Text = fmt.Sprintf("%s, sent %d times for lack of a response", body, attempt)
		if resp.Outcome == history.Failed {
			resp.Outcome = history.Unknown // The failure of a retry says nothing about the earlier attempts.
		}
	}
	return resp
}

// valuesByRound returns the keys and values in the response to a scan, by the numbers of their rounds.
func valuesByRound(scan run.Response) map[int]model.Values {
	byRound := map[int]model.Values{}
	for text := range strings.Lines(scan.Body) {
		var line jsonLine
		_ = json.Unmarshal([]byte(text), &line) // Other workloads check the format of scans.
		var number int
		_, err := fmt.Sscanf(line.Key, roundPrefix, &number)
		if err != nil {
			continue // The scan's last line has no key.
		}
		if byRound[number] == nil {
			byRound[number] = model.Values{}
		}
		byRound[number][line.Key] = line.Value + string(line.Base64) // At most one of the two is set.
	}
	return byRound
}

func newRead(scan run.Response, found model.Values) model.Request {
	return model.Request{Op: scan.As("read → %v", found), Found: found}
}
