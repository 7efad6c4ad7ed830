package workload

// This file writes the paths and bodies of HTTP requests, and parses the responses to scans and watches. It shares no
// code with the server or the Go client, so a mistake in their formats cannot cancel out.

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// --- Requests ---

const (
	// A watch resumes with the token that ended its last batch. The token has the form CLUSTER-INDEX, and follows
	// sinceParameter at the end of a watchPath.
	sinceParameter = "&since="
	// resetToken is the resume token that asks for the whole state.
	resetToken = "0-0"
	// foreignToken is a resume token of another cluster.
	foreignToken = "00000000-5"
)

func keyPath(key string) string { return "/v1/kv/" + url.PathEscape(key) }

func watchPath(q model.Query) string { return scanPath(q) + "&watch=true" }

// scanPath returns a path that always has parameters, so a caller can append more after "&".
func scanPath(q model.Query) string {
	params := url.Values{"prefix": {q.Prefix}}
	if q.Exact {
		params = url.Values{"key": {q.Prefix}}
	}
	if q.After != "" {
		params.Set("after", q.After)
	}
	if q.Limit != 0 {
		params.Set("limit", fmt.Sprint(q.Limit))
	}
	if q.KeysOnly {
		params.Set("values", "false")
	}
	// Slashes need no escaping in a parameter, and reports are easier to read without it.
	return "/v1/kv?" + strings.ReplaceAll(params.Encode(), "%2F", "/")
}

// etag returns the ETag of a key that has this index.
func etag(index uint64) string { return fmt.Sprintf(`"%d"`, index) }

// failingCondition returns a header that expects index 1. No key has that index, because entry 1 of a log is the
// cluster's first configuration.
func failingCondition() http.Header { return http.Header{"If-Match": {etag(1)}} }

// transactionJSON returns the body with which POST /apply performs all of the actions, or none.
func transactionJSON(actions []model.Action) string {
	var objects []string
	for _, a := range actions {
		objects = append(objects, actionJSON(a))
	}
	return "[" + strings.Join(objects, ",") + "]"
}

// actionJSON returns an action as an object for POST /apply. It picks one of two encodings of an emoji at random.
func actionJSON(a model.Action) string {
	fields := struct {
		Op     string  `json:"op"`
		Key    string  `json:"key"`
		Value  *string `json:"value,omitempty"`
		Base64 []byte  `json:"base64,omitempty"`
		TTL    int     `json:"ttl,omitempty"`
		If     *uint64 `json:"if,omitempty"`
	}{Op: a.Kind, Key: a.Key, TTL: a.TTL, If: a.Condition}
	if !utf8.ValidString(a.Value) {
		fields.Base64 = []byte(a.Value)
	} else if a.Kind == model.SetKey {
		fields.Value = &a.Value
	}
	text, err := json.Marshal(fields)
	testkit.Must(err)
	if run.OneIn(2) {
		// Some encoders, such as Python's, escape an emoji as a surrogate pair. The server must accept both forms.
		return strings.ReplaceAll(string(text), "😀", `\ud83d\ude00`)
	}
	return string(text)
}

// --- Responses ---

// noResponse is the Status of a run.Response if no response has arrived.
const noResponse = 0

// jsonLine is one line of a scan or a watch. A line is a key, a reset, or the marker that ends a batch.
type jsonLine struct {
	Index uint64 // of the key's last change, or of the state at the marker

	// These fields belong to a key. Base64 replaces Value if the value is not UTF-8.
	Key     string
	Value   string
	Base64  []byte
	TTL     int
	Deleted bool

	Reset bool // The following keys are the whole state, and not changes.

	// These fields belong to a marker.
	Since string // the token with which a watch can resume
	More  bool   // Another page follows.
}

// readBatch fills batch with the lines up to the next marker, and returns that marker's resume token. The batch is
// incomplete if the response ends first, as a fault may make it do. A malformed response is a violation.
func readBatch(env *run.Env, in *json.Decoder, batch *model.Read) (resumeToken string, isComplete bool) {
	for {
		var line jsonLine
		err := in.Decode(&line)
		if isMalformed(err) {
			evidence := env.Event(batch.Client, "%s, at the key %q", batch.Text, line.Key)
			env.Violate(verdict.WrongResult, batch.Guarantee, "a response is malformed: "+err.Error(), evidence)
		}
		switch {
		case err != nil:
			return "", false
		case line.Reset:
			// The whole state follows, and replaces any changes that the batch already has.
			batch.Entries = nil
			batch.IsChanges = false
		case line.Key != "":
			value := model.Abbreviate(line.Value + string(line.Base64)) // At most one of the two is set.
			batch.Add(model.Entry{Key: line.Key, Value: value, Index: line.Index, TTL: line.TTL, Deleted: line.Deleted})
		case line.Index == 0 && !batch.Stale: // A stale read may be at index 0.
			evidence := env.Event(batch.Client, "%s", batch.Text)
			env.Violate(verdict.WrongResult, batch.Guarantee, "a progress marker has no index", evidence)
			return "", false
		default: // The line is the marker.
			batch.Index = line.Index
			batch.More = line.More
			return line.Since, true
		}
	}
}

// isMalformed reports whether a decoder failed because of wrong bytes, and not because the response broke off.
func isMalformed(err error) bool {
	_, isBadJSON := errors.AsType[*json.SyntaxError](err)
	_, isBadBase64 := errors.AsType[base64.CorruptInputError](err)
	return isBadJSON || isBadBase64
}

// listedKeys returns the keys in the response to a scan.
func listedKeys(scan run.Response) (keys []string) {
	for text := range strings.Lines(scan.Body) {
		var line jsonLine
		// A malformed line is skipped. Other workloads check the format of scans.
		_ = json.Unmarshal([]byte(text), &line)
		if line.Key != "" {
			keys = append(keys, line.Key)
		}
	}
	return keys
}
