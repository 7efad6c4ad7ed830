package workload

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

// ServedEmptyStore describes a stale read that should have got a 503.
const ServedEmptyStore = "a restarted node served a stale read from its empty store, instead of responding with 503"

// rawUser speaks HTTP to one node, and picks at random among the equivalent forms of each request. Its requests also show
// when the cluster is available.
type rawUser struct {
	*run.HTTPClient
	draw *generator
}

func keyPath(key string) string { return "/v1/kv/" + url.PathEscape(key) }

func etag(index uint64) string { return fmt.Sprintf(`"%d"`, index) }

func (u rawUser) get(key string) {
	path, params, header := keyPath(key), url.Values{}, http.Header{}
	isJSON := run.OneIn(2)
	if isJSON {
		path = "/get"
		params.Set("key", key)
	}
	stale := run.OneIn(8)
	if stale {
		params.Set("consistency", "stale")
	}
	var cached uint64
	if run.OneIn(4) {
		cached = pick(u.draw.indexes[key], u.draw.indexes[key]*10, u.draw.indexes[key]/10)
		header.Set("If-None-Match", etag(cached))
	}
	if len(params) > 0 {
		path += "?" + params.Encode()
	}
	resp := u.SendWith(header, http.MethodGet, path, "")
	u.Chart(resp)
	if !stale {
		u.HasRead(resp)
	}
	if resp.Outcome != history.Succeeded {
		return
	}
	if tag := header.Get("If-None-Match"); tag != "" {
		resp.Text += " with If-None-Match: " + tag
	}
	e := model.Entry{Key: key, Value: model.Abbreviate(resp.Body), Index: resp.Number("ETag"), TTL: int(resp.Number("Dbdb-Ttl"))}
	hasJustStarted := resp.Header.Get("Dbdb-Applied") == "0" && resp.Leadership() == ""
	switch {
	case stale && hasJustStarted:
		u.Violate(verdict.WrongResult, history.Linearizability, ServedEmptyStore, resp.As("%s → %d, with Dbdb-Applied: 0", resp.Text, resp.Status))
		return
	case resp.Status == http.StatusNotModified:
		resp.Text += ", not modified"
		e = model.IndexOnly(key, cached)
	case isJSON && resp.Status == http.StatusNotAcceptable:
		e.Value = model.BinaryValue
	case resp.Status == http.StatusNotFound || resp.Header.Get("Dbdb-Found") != "true":
		e = model.Entry{Key: key}
	case e.Index == cached && cached != 0:
		u.Violate(verdict.WrongResult, history.Linearizability, "a read got no 304, although its If-None-Match matches", resp.Op)
		return
	case isJSON:
		var body struct{ Data string }
		_ = json.Unmarshal([]byte(resp.Body), &body) // the model rejects a wrong value
		e.Value = model.Abbreviate(body.Data)
	}
	seen := &model.Read{Op: resp.Op, Guarantee: history.Linearizability, Entries: []model.Entry{e}, Stale: stale, Applied: resp.Number("Dbdb-Applied")}
	recordRead(u.Env, u.draw, seen)
	if e.TTL > 0 && run.OneIn(2) {
		u.renew(key)
	}
}

// renew is not recorded, because no read or watch may show a renewal. ttl.go judges its effect.
func (u rawUser) renew(key string) {
	unchecked := *u.HTTPClient
	unchecked.Guarantee = "" // the key may have lost its TTL meanwhile
	unchecked.Send(http.MethodPost, keyPath(key)+"?renew=true", "")
}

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
	return "/v1/kv?" + strings.ReplaceAll(params.Encode(), "%2F", "/")
}

func (u rawUser) scan(q model.Query) *model.Read {
	path := scanPath(q)
	stale := u.Running() && run.OneIn(8)
	if stale {
		path += "&consistency=stale"
	}
	resp := u.Send(http.MethodGet, path, "")
	u.Chart(resp)
	if !stale {
		u.HasRead(resp)
	}
	if resp.Outcome != history.Succeeded {
		return nil
	}
	page := &model.Read{Op: resp.Op, Guarantee: history.Linearizability, Query: &q, Stale: stale}
	_, isComplete := readBatch(u.Env, json.NewDecoder(strings.NewReader(resp.Body)), page)
	if !isComplete {
		u.Violate(verdict.WrongResult, history.Linearizability, "a scan ended without a progress marker", page.Describe(""))
		return nil
	}
	return recordRead(u.Env, u.draw, page)
}

func (u rawUser) write(actions []model.Action) history.Outcome {
	w := model.Write{Guarantee: history.Linearizability, Actions: actions}
	first := actions[0]
	header := http.Header{}
	if first.Value != "" && u.World.Runs(history.ExactlyOnce) && run.OneIn(8) { // the same key with other actions is another write
		header = http.Header{run.IdempotencyHeader: {"reused"}}
	}
	var resp run.Response
	switch {
	case len(actions) > 1 || first.Kind == model.CheckKey:
		w.Guarantee = history.Atomicity
		var list []string
		for _, a := range actions {
			list = append(list, toJSON(a))
		}
		resp = u.SendWith(header, http.MethodPost, "/apply", "["+strings.Join(list, ",")+"]")
	case run.OneIn(2):
		resp = u.SendWith(header, http.MethodPost, "/apply", toJSON(first))
	default:
		resp = u.writeAtPath(header, first)
	}
	u.Chart(resp)
	u.Wrote(resp)
	w.Op = resp.Op
	for _, name := range slices.Sorted(maps.Keys(header)) {
		w.Text += fmt.Sprintf(" with %s %s", name, header[name][0])
	}
	var conflict *model.Entry
	if resp.Status == http.StatusPreconditionFailed {
		var problem scanLine
		_ = json.Unmarshal([]byte(resp.Body), &problem) // recordWrite rejects a wrong key
		conflict = new(model.IndexOnly(problem.Key, problem.Index))
	} else if resp.Outcome == history.Succeeded {
		w.Index = resp.Number("Dbdb-Index")
	} else if resp.Status != 0 {
		w.Text += fmt.Sprintf(", which got %d %s", resp.Status, resp.Code())
	}
	recordWrite(u.Env, u.draw, w, conflict)
	return resp.Outcome
}

func (u rawUser) writeAtPath(header http.Header, a model.Action) run.Response {
	switch {
	case a.Condition == nil:
	case *a.Condition == 0:
		header.Set("If-None-Match", "*")
	default:
		header.Set("If-Match", etag(*a.Condition))
	}
	path := keyPath(a.Key)
	if a.Kind == model.DeleteKey {
		return u.SendWith(header, http.MethodDelete, path, "")
	}
	if a.TTL != 0 {
		path += fmt.Sprint("?ttl=", a.TTL)
	}
	resp := u.SendWith(header, http.MethodPut, path, a.Value)
	if resp.Status == http.StatusNoContent && resp.Number("ETag") != resp.Number("Dbdb-Index") {
		u.Violate(verdict.WrongResult, history.Linearizability, "the ETag of a write is not its index", resp.Op)
	}
	return resp
}

func toJSON(a model.Action) string {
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
	if run.OneIn(2) { // as Python's encoder does
		return strings.ReplaceAll(string(text), "😀", `\ud83d\ude00`)
	}
	return string(text)
}

// scanLine is a line of a scan or watch.
type scanLine struct {
	Key, Value, Since    string
	Base64               []byte
	Index                uint64
	TTL                  int
	Reset, Deleted, More bool
}

// readBatch adds the lines up to the next progress marker to a read, and returns the marker's resume token.
func readBatch(r *run.Env, in *json.Decoder, b *model.Read) (since string, isComplete bool) {
	for {
		var l scanLine
		err := in.Decode(&l)
		_, isBadJSON := errors.AsType[*json.SyntaxError](err)
		_, isBadBase64 := errors.AsType[base64.CorruptInputError](err)
		if isBadJSON || isBadBase64 {
			r.Violate(verdict.WrongResult, b.Guarantee, "a response is malformed: "+err.Error(), r.Event(b.Client, "%s, at the key %q", b.Text, l.Key))
		}
		switch {
		case err != nil:
			return "", false
		case l.Reset:
			b.Entries = nil
			b.IsChanges = false
		case l.Key != "":
			b.Add(model.Entry{Key: l.Key, Value: model.Abbreviate(l.Value + string(l.Base64)), Index: l.Index, TTL: l.TTL, Deleted: l.Deleted})
		case l.Index == 0 && !b.Stale:
			r.Violate(verdict.WrongResult, b.Guarantee, "a progress marker has no index", r.Event(b.Client, "%s", b.Text))
			return "", false
		default:
			b.Index = l.Index
			b.More = l.More
			return l.Since, true
		}
	}
}

// listedKeys returns the keys of a scan, without its marker.
func listedKeys(r run.Response) (entries []scanLine) {
	for text := range strings.Lines(r.Body) {
		var l scanLine
		_ = json.Unmarshal([]byte(text), &l) // a malformed line leaves a key out, which the checkers notice
		if l.Key != "" {
			entries = append(entries, l)
		}
	}
	return entries
}
