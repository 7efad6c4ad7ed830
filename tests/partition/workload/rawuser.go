package workload

// This file sends a user's gets, scans and writes as plain HTTP requests, and records the results for package model.
//
// The API has several forms for most requests, and the user picks among them at random.
//
// Each response goes to up to three places:
//
//   - addReadToHistory and addWriteToHistory keep its contents for the model.
//   - RecordRead and RecordWrite tell the checkers of progress and status whether the node was available.
//   - Chart draws it in the report.

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// ServedEmptyStore is the summary of the violation in which a node serves a stale read before it has loaded its store.
const ServedEmptyStore = "a restarted node served a stale read from its empty store, instead of responding with 503"

// A rawUser is a user (see users.go) that speaks HTTP to one node, and never retries.
type rawUser struct {
	*run.HTTPClient // sends the requests, and has the run's clock and verdicts

	gen *generator
}

// --- Reads ---

// getRequest is one of the ways to read a key.
type getRequest struct {
	key         string
	isJSON      bool   // It uses /get, which wraps the value in JSON.
	isStale     bool   // The node may respond without asking the leader.
	cachedIndex uint64 // If the key has this index, the response must be 304. The index 0 matches no key.

	path   string
	header http.Header
}

// get reads a key, and records the read. If the key has a TTL, get then renews the key half of the time.
func (u rawUser) get(key string) {
	req := u.drawGetRequest(key)
	resp := u.SendWith(req.header, http.MethodGet, req.path, "")
	u.Chart(resp)
	if !req.isStale {
		u.RecordRead(resp)
	}
	if resp.Outcome != history.Succeeded {
		return
	}
	if tag := req.header.Get("If-None-Match"); tag != "" {
		resp.Text += " with If-None-Match: " + tag
	}
	entry, isValid := u.parseGetResponse(req, resp)
	if !isValid {
		return
	}
	if resp.Status == http.StatusNotModified {
		resp.Text += ", not modified"
	}
	addReadToHistory(u.Env, u.gen, &model.Read{
		Op:        resp.Op,
		Guarantee: history.Linearizability,
		Entries:   []model.Entry{entry},
		Stale:     req.isStale,
		Applied:   resp.Number("Dbdb-Applied"),
	})
	if entry.TTL > 0 && run.OneIn(2) {
		u.renew(key)
	}
}

func (u rawUser) drawGetRequest(key string) getRequest {
	params := url.Values{}
	req := getRequest{key: key, path: keyPath(key), header: http.Header{}}
	req.isJSON = run.OneIn(2)
	if req.isJSON {
		req.path = "/get"
		params.Set("key", key)
	}
	req.isStale = run.OneIn(8)
	if req.isStale {
		params.Set("consistency", "stale")
	}
	isConditional := run.OneIn(4)
	if isConditional {
		// An index with one digit more or less exposes a node that compares only the beginnings of ETags.
		index := u.gen.lastSeen[key]
		req.cachedIndex = pick(index, index*10, index/10)
		req.header.Set("If-None-Match", etag(req.cachedIndex))
	}
	if len(params) > 0 {
		req.path += "?" + params.Encode()
	}
	return req
}

// parseGetResponse returns what a response says about the key. If no state of the key could explain the response,
// parseGetResponse reports a violation and returns false.
func (u rawUser) parseGetResponse(req getRequest, resp run.Response) (entry model.Entry, isValid bool) {
	entry = model.Entry{
		Key:   req.key,
		Value: model.Abbreviate(resp.Body),
		Index: resp.Number("ETag"),
		TTL:   int(resp.Number("Dbdb-Ttl")),
	}
	// A node that has applied nothing and knows no leader may lack keys that it had before a restart.
	nodeHasJustStarted := resp.Header.Get("Dbdb-Applied") == "0" && resp.Leadership() == ""
	switch {
	case req.isStale && nodeHasJustStarted:
		evidence := resp.As("%s → %d, with Dbdb-Applied: 0", resp.Text, resp.Status)
		u.Violate(verdict.WrongResult, history.Linearizability, ServedEmptyStore, evidence)
		return model.Entry{}, false
	case resp.Status == http.StatusNotModified:
		entry = model.IndexOnly(req.key, req.cachedIndex)
	case req.isJSON && resp.Status == http.StatusNotAcceptable: // JSON cannot hold a value that is not UTF-8.
		entry.Value = model.BinaryValue
	case resp.Status == http.StatusNotFound || resp.Header.Get("Dbdb-Found") != "true":
		entry = model.Entry{Key: req.key} // The key does not exist.
	case req.cachedIndex != 0 && entry.Index == req.cachedIndex:
		summary := "a read got no 304, although its If-None-Match matches"
		u.Violate(verdict.WrongResult, history.Linearizability, summary, resp.Op)
		return model.Entry{}, false
	case req.isJSON:
		var body struct{ Data string }
		_ = json.Unmarshal([]byte(resp.Body), &body) // Malformed JSON yields a wrong value, which the model rejects.
		entry.Value = model.Abbreviate(body.Data)
	}
	return entry, true
}

// renew restarts a key's TTL. A renewal must be invisible to reads and watches, so the model is not told of it. The
// workload in ttl.go checks that renewals work.
func (u rawUser) renew(key string) {
	// The key may have lost its TTL since the read, and the renewal then fails. A client without a guarantee
	// reports no violation for an unexpected status.
	tolerant := *u.HTTPClient
	tolerant.Guarantee = ""
	tolerant.Send(http.MethodPost, keyPath(key)+"?renew=true", "")
}

// scan reads one page, and returns the read that it has recorded. It returns nil if it got no whole page.
func (u rawUser) scan(q model.Query) *model.Read {
	path := scanPath(q)
	areFaultsOngoing := u.Running()
	isStale := areFaultsOngoing && run.OneIn(8) // The final scans, after the faults, must be linearizable.
	if isStale {
		path += "&consistency=stale"
	}
	resp := u.Send(http.MethodGet, path, "")
	u.Chart(resp)
	if !isStale {
		u.RecordRead(resp)
	}
	if resp.Outcome != history.Succeeded {
		return nil
	}
	page := &model.Read{Op: resp.Op, Guarantee: history.Linearizability, Query: &q, Stale: isStale}
	_, isComplete := readBatch(u.Env, json.NewDecoder(strings.NewReader(resp.Body)), page)
	if !isComplete {
		summary := "a scan ended without a progress marker"
		u.Violate(verdict.WrongResult, history.Linearizability, summary, page.Describe(""))
		return nil
	}
	addReadToHistory(u.Env, u.gen, page)
	return page
}

// --- Writes ---

// write sends the actions, and records the result. A transaction or a check needs POST /apply. Half of the other writes
// go there too, and the rest use PUT or DELETE.
func (u rawUser) write(actions []model.Action) history.Outcome {
	w := model.Write{Guarantee: history.Linearizability, Actions: actions}
	first := actions[0]
	header := http.Header{}
	// Some writes share an idempotency key. Every nonempty value from the generator is unique, so these writes differ,
	// and the cluster must not take them for retries.
	hasUniqueValue := first.Value != ""
	checksRetries := u.World.Runs(history.ExactlyOnce)
	sharesIdempotencyKey := hasUniqueValue && checksRetries && run.OneIn(8)
	if sharesIdempotencyKey {
		header = http.Header{run.IdempotencyHeader: {"reused"}}
	}

	var resp run.Response
	switch {
	case len(actions) > 1 || first.Kind == model.CheckKey:
		w.Guarantee = history.Atomicity
		resp = u.SendWith(header, http.MethodPost, "/apply", transactionJSON(actions))
	case run.OneIn(2):
		resp = u.SendWith(header, http.MethodPost, "/apply", actionJSON(first))
	default:
		resp = u.putOrDelete(header, first)
	}
	u.Chart(resp)
	u.RecordWrite(resp)

	// The evidence of a violation shows the request's headers.
	w.Op = resp.Op
	for _, name := range slices.Sorted(maps.Keys(header)) {
		w.Text += fmt.Sprintf(" with %s %s", name, header[name][0])
	}
	u.recordResponse(w, resp)
	return resp.Outcome
}

// putOrDelete sends one action as a PUT or a DELETE of its key's path. It adds the action's condition to header.
// The ETag in the response to a PUT must be the write's log index.
func (u rawUser) putOrDelete(header http.Header, a model.Action) run.Response {
	if a.Condition != nil {
		if *a.Condition == 0 {
			header.Set("If-None-Match", "*") // The key must not exist.
		} else {
			header.Set("If-Match", etag(*a.Condition))
		}
	}
	path := keyPath(a.Key)
	if a.Kind == model.DeleteKey {
		return u.SendWith(header, http.MethodDelete, path, "")
	}
	if a.TTL != noTTL {
		path += fmt.Sprint("?ttl=", a.TTL)
	}
	resp := u.SendWith(header, http.MethodPut, path, a.Value)
	if resp.Status == http.StatusNoContent && resp.Number("ETag") != resp.Number("Dbdb-Index") {
		u.Violate(verdict.WrongResult, history.Linearizability, "the ETag of a write is not its index", resp.Op)
	}
	return resp
}

// recordResponse records a write with what its response says: a failed condition, a log index, or an error.
func (u rawUser) recordResponse(w model.Write, resp run.Response) {
	switch {
	case resp.Status == http.StatusPreconditionFailed:
		// The error names a key and its index in the same fields as a line of a scan.
		var problem jsonLine
		// Malformed JSON yields no key, which addConflictToHistory reports as a violation.
		_ = json.Unmarshal([]byte(resp.Body), &problem)
		addConflictToHistory(u.Env, u.gen, w, model.IndexOnly(problem.Key, problem.Index))
		return
	case resp.Outcome == history.Succeeded:
		w.Index = resp.Number("Dbdb-Index")
	case resp.Status != noResponse:
		w.Text += fmt.Sprintf(", which got %d %s", resp.Status, resp.Code())
	}
	addWriteToHistory(u.Env, w)
}
