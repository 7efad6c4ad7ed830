package judge

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file sends one read or write to a node, in the format that README.md prescribes, and records its outcome.

// operation is a request with its response.
type operation struct {
	history.Op
	node    int // The request went to this node.
	isWrite bool
	key     string
	value   string // value is the value that was written or read.
}

// noValue is the value of a missing key. A deletion is a write of noValue.
const noValue = ""

func (op operation) succeeded() bool { return op.Outcome == history.Succeeded }

// httpClient follows no redirect, as README.md promises. It reuses no connection, because Go may repeat a
// request on a reused connection, and the checker assumes that each write is sent once.
var httpClient = &http.Client{
	Timeout:       requestLimit,
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// write sets or deletes a key at node n. Without a status 2xx, the outcome is unknown, because the write may still
// take effect.
func (j *judge) write(n int, key, value string) operation {
	op := j.newOperation(n, key)
	op.isWrite = true
	op.value = value
	op.Text = fmt.Sprintf("set %s to %q", key, value)
	body := fmt.Sprintf(`{"op": "set", "key": %q, "value": %q}`, key, value)
	if value == noValue {
		op.Text = "del " + key
		body = fmt.Sprintf(`{"op": "del", "key": %q}`, key)
	}
	url := "http://" + j.network.Addr(n) + "/apply"
	resp := readResponse(j.client.Post(url, "application/json", strings.NewReader(body)))
	isAcknowledged := 200 <= resp.status && resp.status <= 299
	if !isAcknowledged {
		return j.record(op, history.Unknown, " → "+resp.description)
	}
	return j.record(op, history.Succeeded, "")
}

// read gets a key from node n. A node may refuse a read, but status 200 with a malformed body is a violation.
func (j *judge) read(n int, key string) operation {
	op := j.newOperation(n, key)
	op.Text = "get " + key
	sequenceBefore := j.nodes[n].killSequence.Load() // This counter changes when a kill begins or ends.
	url := "http://" + j.network.Addr(n) + "/get?key=" + key
	resp := readResponse(j.client.Get(url))
	if resp.status != http.StatusOK {
		return j.record(op, history.Failed, " → "+resp.description)
	}
	value, isWellFormed := parseValue(resp.body)
	if isWellFormed {
		op.value = value
		return j.record(op, history.Succeeded, fmt.Sprintf(" → %q", value))
	}

	op = j.record(op, history.Failed, " → "+resp.description)
	// The judge's own SIGKILL or SIGQUIT can cut a response short. Without a Content-Length, that looks like malformed
	// JSON, but the store is not to blame.
	overlapsKill := isDuringKill(sequenceBefore) || j.nodes[n].killSequence.Load() != sequenceBefore
	if !overlapsKill && !j.hasSentQuit.Load() {
		summary := history.NodeName(n) + " responds to a read with malformed JSON. " +
			`Status 200 needs a body such as {"data":"23"} or {"data":""}`
		j.reportViolation(verdict.WrongResult, history.Stability, summary, op)
	}
	return op
}

// parseValue returns the string in a body such as {"data":"23"}.
func parseValue(body []byte) (value string, ok bool) {
	var fields map[string]json.RawMessage // A struct would also accept "Data".
	if err := json.Unmarshal(body, &fields); err != nil {
		return "", false
	}
	var data *string // A plain string would also accept null.
	if err := json.Unmarshal(fields["data"], &data); err != nil || data == nil {
		return "", false
	}
	return *data, true
}

// response is what a client has received.
type response struct {
	status      int // status is 0 unless a whole response has arrived.
	body        []byte
	description string // The report shows this text if the operation did not succeed.
}

// readResponse reads the body of a response, or describes why there is none. It takes the results of http.Client.Get
// or http.Client.Post.
func readResponse(resp *http.Response, err error) response {
	if os.IsTimeout(err) {
		return response{description: fmt.Sprint("no response within ", requestLimit)}
	}
	if err != nil {
		return response{description: err.Error()}
	}
	defer resp.Body.Close()
	const maxBodyBytes = 1 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes))
	if err != nil {
		return response{description: err.Error()}
	}
	description := fmt.Sprintf("status %d, %#.200q", resp.StatusCode, strings.TrimSpace(string(body)))
	return response{status: resp.StatusCode, body: body, description: description}
}

// newOperation returns an operation whose request is about to be sent to node n.
func (j *judge) newOperation(n int, key string) operation {
	client := "client of " + history.NodeName(n)
	return operation{Op: history.Op{Client: client, Call: j.now()}, node: n, key: key}
}

// record completes an operation that has just ended, and adds it to the operations that check.go judges.
func (j *judge) record(op operation, outcome history.Outcome, responseText string) operation {
	op.Return = j.now()
	op.Outcome = outcome
	op.Text += responseText
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ops = append(j.ops, op)
	return op
}
