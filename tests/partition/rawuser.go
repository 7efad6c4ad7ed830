package partition

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// rawUser speaks HTTP to one node, and picks at random among the equivalent forms of each request. Its writes also show
// when the cluster is available.
type rawUser struct {
	*httpClient
	draw *generator
}

func keyPath(key string) string { return "/v1/kv/" + url.PathEscape(key) }

func etag(index uint64) string { return fmt.Sprintf(`"%d"`, index) }

// number returns the value of a header, or 0.
func (r response) number(header string) uint64 {
	n, _ := strconv.ParseUint(strings.Trim(r.header.Get(header), `"`), 10, 64)
	return n
}

func (u rawUser) get(key string) {
	path, params, header := keyPath(key), url.Values{}, http.Header{}
	isJSON := oneIn(2)
	if isJSON {
		path = "/get"
		params.Set("key", key)
	}
	stale := oneIn(8)
	if stale {
		params.Set("consistency", "stale")
	}
	var cached uint64
	if oneIn(4) {
		cached = pick(u.draw.indexes[key], u.draw.indexes[key]*10, u.draw.indexes[key]/10)
		header.Set("If-None-Match", etag(cached))
	}
	if len(params) > 0 {
		path += "?" + params.Encode()
	}
	resp := u.sendWith(header, http.MethodGet, path, "")
	u.addSample(resp.op, false)
	if resp.Outcome != succeeded {
		return
	}
	if tag := header.Get("If-None-Match"); tag != "" {
		resp.Text += " with If-None-Match: " + tag
	}
	e := entry{key: key, value: abbreviate(resp.body), index: resp.number("ETag"), ttl: int(resp.number("Dbdb-Ttl"))}
	switch {
	case resp.status == http.StatusNotModified:
		resp.Text += ", not modified"
		e = indexOnly(key, cached)
	case isJSON && resp.status == http.StatusNotAcceptable:
		e.value = binaryValue
	case resp.status == http.StatusNotFound || resp.header.Get("Dbdb-Found") != "true":
		e = entry{key: key}
	case e.index == cached && cached != 0:
		u.violate(linearizability, "a read got no 304, although its If-None-Match matches", resp.op)
		return
	case isJSON:
		var body struct{ Data string }
		_ = json.Unmarshal([]byte(resp.body), &body) // the model rejects a wrong value
		e.value = abbreviate(body.Data)
	}
	u.recordRead(u.draw, &read{op: resp.op, guarantee: linearizability, entries: []entry{e}, stale: stale, applied: resp.number("Dbdb-Applied")})
	if e.ttl > 0 && oneIn(2) {
		u.renew(key)
	}
}

// renew is not recorded, because no read or watch may show a renewal. ttl.go judges its effect.
func (u rawUser) renew(key string) {
	unchecked := *u.httpClient
	unchecked.guarantee = "" // the key may have lost its TTL meanwhile
	unchecked.send(http.MethodPost, keyPath(key)+"?renew=true", "")
}

func (q query) path() string {
	params := url.Values{"prefix": {q.prefix}}
	if q.exact {
		params = url.Values{"key": {q.prefix}}
	}
	if q.after != "" {
		params.Set("after", q.after)
	}
	if q.limit != 0 {
		params.Set("limit", fmt.Sprint(q.limit))
	}
	if q.keysOnly {
		params.Set("values", "false")
	}
	return "/v1/kv?" + strings.ReplaceAll(params.Encode(), "%2F", "/")
}

func (u rawUser) scan(q query) *read {
	path := q.path()
	stale := u.running() && oneIn(8)
	if stale {
		path += "&consistency=stale"
	}
	resp := u.send(http.MethodGet, path, "")
	u.addSample(resp.op, false)
	if resp.Outcome != succeeded {
		return nil
	}
	page := &read{op: resp.op, guarantee: linearizability, query: &q, stale: stale}
	_, isComplete := u.readBatch(json.NewDecoder(strings.NewReader(resp.body)), page)
	if !isComplete {
		u.violate(linearizability, "a scan ended without a progress marker", page.describe(""))
		return nil
	}
	return u.recordRead(u.draw, page)
}

func (u rawUser) write(actions []action) outcome {
	w := write{guarantee: linearizability, actions: actions}
	first := actions[0]
	header := http.Header{}
	if first.value != "" && u.world.runs(exactlyOnce) && oneIn(8) { // the same key with other actions is another write
		header = http.Header{idempotencyHeader: {"reused"}}
	}
	var resp response
	switch {
	case len(actions) > 1 || first.kind == checkKey:
		w.guarantee = atomicity
		var list []string
		for _, a := range actions {
			list = append(list, a.json())
		}
		resp = u.sendWith(header, http.MethodPost, "/apply", "["+strings.Join(list, ",")+"]")
	case oneIn(2):
		resp = u.sendWith(header, http.MethodPost, "/apply", first.json())
	default:
		resp = u.writeAtPath(header, first)
	}
	u.addSample(resp.op, false)
	u.availability.wrote(u.node, resp)
	w.op = resp.op
	for _, name := range slices.Sorted(maps.Keys(header)) {
		w.Text += fmt.Sprintf(" with %s %s", name, header[name][0])
	}
	var conflict *entry
	if resp.status == http.StatusPreconditionFailed {
		var problem scanLine
		_ = json.Unmarshal([]byte(resp.body), &problem) // recordWrite rejects a wrong key
		conflict = new(indexOnly(problem.Key, problem.Index))
	} else if resp.Outcome == succeeded {
		w.index = resp.number("Dbdb-Index")
	} else if resp.status != 0 {
		w.Text += fmt.Sprintf(", which got %d %s", resp.status, resp.code())
	}
	u.recordWrite(u.draw, w, conflict)
	return resp.Outcome
}

func (u rawUser) writeAtPath(header http.Header, a action) response {
	switch {
	case a.condition == nil:
	case *a.condition == 0:
		header.Set("If-None-Match", "*")
	default:
		header.Set("If-Match", etag(*a.condition))
	}
	path := keyPath(a.key)
	if a.kind == deleteKey {
		return u.sendWith(header, http.MethodDelete, path, "")
	}
	if a.ttl != 0 {
		path += fmt.Sprint("?ttl=", a.ttl)
	}
	resp := u.sendWith(header, http.MethodPut, path, a.value)
	if resp.status == http.StatusNoContent && resp.number("ETag") != resp.number("Dbdb-Index") {
		u.violate(linearizability, "the ETag of a write is not its index", resp.op)
	}
	return resp
}

func (a action) json() string {
	fields := struct {
		Op     string  `json:"op"`
		Key    string  `json:"key"`
		Value  *string `json:"value,omitempty"`
		Base64 []byte  `json:"base64,omitempty"`
		TTL    int     `json:"ttl,omitempty"`
		If     *uint64 `json:"if,omitempty"`
	}{Op: a.kind, Key: a.key, TTL: a.ttl, If: a.condition}
	if !utf8.ValidString(a.value) {
		fields.Base64 = []byte(a.value)
	} else if a.kind == setKey {
		fields.Value = &a.value
	}
	text, err := json.Marshal(fields)
	check(err)
	if oneIn(2) { // as Python's encoder does
		return strings.ReplaceAll(string(text), "😀", `\ud83d\ude00`)
	}
	return string(text)
}
