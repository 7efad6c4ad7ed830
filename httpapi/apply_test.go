package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/replica"

	"github.com/stretchr/testify/assert"
)

func TestSetAnswersWithItsIndexAndTerm(t *testing.T) {
	s, f := leaderServer(t)
	w := send(s, "POST", "/apply", `{"op": "set", "key": "x", "value": "23"}`, header("Content-Type", "application/json"))
	assert.Equal(t, 200, w.Code)
	assert.Empty(t, w.Body.String())
	assert.Equal(t, http.Header{
		"Content-Length": {"0"}, "Dbdb-Index": {"17"}, "Dbdb-Term": {"5"}, "Dbdb-Leader": {"node1"},
	}, w.Result().Header)
	value, _, found := f.Store.Get("x")
	assert.True(t, found)
	assert.Equal(t, "23", value)
}

func TestDelSucceedsEvenWithoutTheKey(t *testing.T) {
	s, f := leaderServer(t)
	send(s, "POST", "/apply", setX)
	for _, body := range []string{`{"op":"del","key":"x"}`, `{"op":"del","key":"x","value":""}`} {
		w := send(s, "POST", "/apply", body)
		assert.Equal(t, 200, w.Code)
		assert.Empty(t, w.Body.String())
		_, _, found := f.Store.Get("x")
		assert.False(t, found)
	}
	assert.Equal(t, 3, f.Applied())
}

func TestContentTypeOfAWriteIsIgnored(t *testing.T) {
	for _, contentType := range []string{"", "application/x-www-form-urlencoded", "text/plain"} {
		s, f := leaderServer(t)
		w := send(s, "POST", "/apply", `{"op":"set","key":"x","value":""}`, header("Content-Type", contentType))
		assert.Equal(t, 200, w.Code)
		assert.Equal(t, 1, f.Applied())
	}
}

func TestInvalidWriteNeverReachesTheLog(t *testing.T) {
	for _, tc := range []struct {
		body   string
		status int
		code   string
	}{
		{``, 400, "invalid_json"},
		{`hello`, 400, "invalid_json"},
		{`null`, 400, "invalid_json"},
		{`[]`, 400, "invalid_json"},
		{`"set"`, 400, "invalid_json"},
		{`{`, 400, "invalid_json"},
		{`{"op"`, 400, "invalid_json"},
		{`{"op":}`, 400, "invalid_json"},
		{`{"op":"set","key":"x","value":"1"} junk`, 400, "invalid_json"},
		{`{"op":"set","key":"x","value":"1"}{}`, 400, "invalid_json"},
		{`{"op":"set","key":"x","value":"1",}`, 400, "invalid_json"},
		{`{"op":"set" "key":"x","value":"1"}`, 400, "invalid_json"},
		{`{'op':'set'}`, 400, "invalid_json"},
		{"{\"op\":\"set\",\"key\":\"a\nb\",\"value\":\"1\"}", 400, "invalid_json"},
		{`{"op":"set","key":"\x41","value":"1"}`, 400, "invalid_json"},
		{`{"op":"set","key":"\u12g4","value":"1"}`, 400, "invalid_json"},
		{`{"op":"set","key":"\ud800","value":"1"}`, 400, "invalid_json"},
		{`{"op":"set","key":"\udc00\ud800","value":"1"}`, 400, "invalid_json"},
		{`{"op":"set","key":"\ud800x","value":"1"}`, 400, "invalid_json"},
		{"\xef\xbb\xbf{}", 400, "invalid_json"},
		{"{\"op\":\"set\",\"key\":\"k\xff\",\"value\":\"1\"}", 400, "invalid_utf8"},
		{"{\"op\":\"set\",\"key\":\"\xed\xa0\x80\",\"value\":\"1\"}", 400, "invalid_utf8"},
		{`{}`, 400, "unknown_op"},
		{`{"key":"x","value":"1"}`, 400, "unknown_op"},
		{`{"op":"delete","key":"x"}`, 400, "unknown_op"},
		{`{"op":"SET","key":"x","value":"1"}`, 400, "unknown_op"},
		{`{"op":"set","key":"x"}`, 400, "missing_value"},
		{`{"op":"set","key":"x","val":"1"}`, 400, "unknown_field"},
		{`{"op":"set","KEY":"x","value":"1"}`, 400, "unknown_field"},
		{`{"op":"set","key":"x","value":"1","expires":5}`, 400, "unknown_field"},
		{`{"op":"set","key":"x","value":"1","ttl":"5"}`, 400, "invalid_ttl"},
		{`{"op":"set","key":"x","value":"1","ttl":0}`, 400, "invalid_ttl"},
		{`{"op":"set","key":"x","value":"1","ttl":1.5}`, 400, "invalid_ttl"},
		{`{"op":"set","key":"x","value":"1","ttl":86401}`, 400, "invalid_ttl"},
		{`{"op":"del","key":"x","ttl":30}`, 400, "invalid_ttl"},
		{`{"op":"set","key":"x","key":"y","value":"1"}`, 400, "duplicate_field"},
		{`{"op":"set","key":"x","value":23}`, 400, "not_a_string"},
		{`{"op":"set","key":"x","value":null}`, 400, "not_a_string"},
		{`{"op":"set","key":"x","value":{"a":1}}`, 400, "not_a_string"},
		{`{"op":"set","key":["x"],"value":"1"}`, 400, "not_a_string"},
		{`{"op":true,"key":"x","value":"1"}`, 400, "not_a_string"},
		{`{"op":"del","key":"x","value":"1"}`, 400, "unexpected_value"},
		{`{"op":"set","key":"","value":"1"}`, 400, "missing_key"},
		{`{"op":"set","value":"1"}`, 400, "missing_key"},
		{`{"op":"del"}`, 400, "missing_key"},
		{`{"op":"set","key":"` + strings.Repeat("k", kvstore.MaxKeyBytes+1) + `","value":"1"}`, 413, "key_too_large"},
		{`{"op":"set","key":"x","value":"` + strings.Repeat("v", kvstore.MaxValueBytes+1) + `"}`, 413, "value_too_large"},
		{`{"op":"set","key":"x","value":"` + strings.Repeat("v", maxBodyBytes) + `"}`, 413, "body_too_large"},
		{strings.Repeat("[", 1<<20), 400, "invalid_json"},
		{`{"op":"set","key":"x","value":"1","base64":"MQ=="}`, 400, "unexpected_value"},
		{`{"op":"set","key":"x","base64":"MQ"}`, 400, "invalid_base64"},
		{`{"op":"set","key":"x","base64":"M!=="}`, 400, "invalid_base64"},
		{`{"op":"del","key":"x","base64":"MQ=="}`, 400, "unexpected_value"},
		{`{"op":"check","key":"x"}`, 400, "invalid_condition"},
		{`{"op":"check","key":"x","if":1,"value":"1"}`, 400, "unexpected_value"},
		{`{"op":"del","key":"x","if":"17"}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":-1}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":1.5}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":017}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":null}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":4611686018427387905}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":}`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":`, 400, "invalid_condition"},
		{`{"op":"del","key":"x","if":1,"if":1}`, 400, "duplicate_field"},
		{`[` + setX + `,]`, 400, "invalid_json"},
		{`[` + setX, 400, "invalid_json"},
		{`[` + setX + `] []`, 400, "invalid_json"},
		{`[` + setX + `,` + setX + `]`, 400, "duplicate_key"},
		{`[` + setX + `,{"op":"del"}]`, 400, "missing_key"},
		{`[{"op":"set","key":"x","value":"` + strings.Repeat("v", kvstore.MaxListBytes-17) + `"},{"op":"del","key":"y"}]`, 413, "list_too_large"},
		{`{"op":` + strings.Repeat("[", 1<<20), 400, "not_a_string"},
	} {
		t.Run(fmt.Sprintf("%.50q", tc.body), func(t *testing.T) {
			s, f := leaderServer(t)
			requireProblem(t, send(s, "POST", "/apply", tc.body).Result(), tc.status, tc.code)
			assert.Zero(t, f.Applied(), "a command reached the log")
		})
	}
}

func TestErrorSaysWhatIsValid(t *testing.T) {
	s, _ := leaderServer(t)
	for body, want := range map[string]string{
		`{"op":"delete","key":"x"}`:         `unknown op "delete": use "set", "del" or "check"`,
		`{"op":"set","key":"x","value":23}`: "value must be a JSON string",
		`{"op":"set","expires":5}`:          `unknown field "expires": use op, key, value, base64, if, ttl`,
		`{"op":"set","ttl":"5m"}`:           `ttl "5m": use whole seconds, from 1 to 86400`,
	} {
		assert.Contains(t, send(s, "POST", "/apply", body).Body.String(), string(appendJSONString(nil, want)))
	}
}

func TestErrorQuotesLittleOfALargeRequest(t *testing.T) {
	s, _ := leaderServer(t)
	for _, body := range []string{
		`{"` + strings.Repeat("☃", 1<<20) + `":"x"}`,
		`{"op":"` + strings.Repeat("☃", 1<<20) + `","key":"x"}`,
	} {
		w := send(s, "POST", "/apply", body)
		assert.Equal(t, 400, w.Code)
		assert.Less(t, w.Body.Len(), 512)
	}
}

func TestLargestKeyAndValueFitWithEveryByteEscaped(t *testing.T) {
	s, f := leaderServer(t)
	key, value := strings.Repeat("k", kvstore.MaxKeyBytes), strings.Repeat(`\u0001`, kvstore.MaxValueBytes)
	assert.Equal(t, 200, send(s, "POST", "/apply", `{"op":"set","key":"`+key+`","value":"`+value+`"}`).Code)
	got, _, _ := f.Store.Get(key)
	assert.Equal(t, strings.Repeat("\x01", kvstore.MaxValueBytes), got)
}

func TestBodyHasALimit(t *testing.T) {
	s, f := leaderServer(t)
	largest := setX + strings.Repeat(" ", maxBodyBytes-len(setX))
	for _, length := range []int64{maxBodyBytes, -1} { // -1 is unknown
		assert.Equal(t, 200, send(s, "POST", "/apply", largest, func(r *http.Request) { r.ContentLength = length }).Code)
	}
	for _, length := range []int64{maxBodyBytes + 1, -1} {
		w := send(s, "POST", "/apply", largest+" ", func(r *http.Request) { r.ContentLength = length })
		requireProblem(t, w.Result(), 413, "body_too_large")
	}
	assert.Equal(t, 2, f.Applied())
}

func TestCompressedBodyIsRefused(t *testing.T) {
	s, f := leaderServer(t)
	w := send(s, "POST", "/apply", setX, header("Content-Encoding", "gzip"))
	requireProblem(t, w.Result(), 415, "encoded_body")
	assert.Zero(t, f.Applied())
}

func TestChangeFromAnotherSiteIsRefused(t *testing.T) {
	for _, edit := range []func(*http.Request){
		header("Sec-Fetch-Site", "cross-site"),
		header("Origin", "https://evil.example"),
		header("Origin", "null"),
	} {
		s, f := leaderServer(t)
		requireProblem(t, send(s, "POST", "/apply", setX, edit).Result(), 403, "cross_origin")
		requireProblem(t, send(s, "POST", "/join", "{}", edit).Result(), 403, "cross_origin")
		requireProblem(t, send(s, "DELETE", "/v1/members/node2", "", edit).Result(), 403, "cross_origin")
		assert.Zero(t, changes(f))
	}
}

func TestUnknownParameterOfAWriteIsRefused(t *testing.T) {
	for _, query := range []string{"redirekt=1", "redirect=yes", "redirect=1&redirect=1", "key=%zz"} {
		s, f := leaderServer(t)
		w := send(s, "POST", "/apply?"+query, setX)
		requireProblem(t, w.Result(), 400, "invalid_query")
		assert.Zero(t, f.Applied())
	}
}

func TestCommandThatTheStoreRefusesIsAnError(t *testing.T) {
	s, _ := leaderServer(t, alwaysResult(replica.Result{Value: (kvstore.New().Apply(1, []byte("no command")))}))
	requireProblem(t, send(s, "POST", "/apply", setX).Result(), 500, "internal")
}

func TestPanicIsA500WithoutItsText(t *testing.T) {
	s, f := leaderServer(t)
	f.Before = func(context.Context) error { panic("secret") }
	detail := requireProblem(t, send(s, "POST", "/apply", setX).Result(), 500, "internal")
	assert.NotContains(t, detail, "secret")
}

func TestListTakesEffectAtOneIndex(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "gone", "1")
	w := send(s, "POST", "/apply", ` [ {"op":"set","key":"x","value":"23","if":0}, {"op":"set","key":"bytes","base64":"AP8="} , {"op":"del","key":"gone","if":17}]`)
	assert.Equal(t, 200, w.Code, w.Body)
	assert.Empty(t, w.Body.String())
	assert.Equal(t, "18", w.Header().Get("Dbdb-Index"))
	for key, want := range map[string]string{"x": "23", "bytes": "\x00\xff"} {
		value, index, _ := f.Store.Get(key)
		assert.Equal(t, want, value)
		assert.Equal(t, raft.Index(18), index)
	}
	assert.Equal(t, 2, f.Store.Len())
}

func TestFailedConditionNamesTheKeyAndItsIndex(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", "23")
	for body, want := range map[string]string{
		`{"op":"set","key":"x","value":"1","if":16}`:                                                   `"detail":"\"x\" has index 17, not 16; nothing was done","key":"x","index":17}`,
		`{"op":"set","key":"x","value":"1","if":0}`:                                                    `"detail":"\"x\" exists, with index 17; nothing was done","key":"x","index":17}`,
		`[{"op":"set","key":"z","value":"1"},{"op":"check","key":"y","if":16},{"op":"del","key":"x"}]`: `"detail":"\"y\" does not exist; nothing was done","key":"y","index":0}`,
	} {
		w := send(s, "POST", "/apply", body)
		assert.Contains(t, w.Body.String(), want)
		requireProblem(t, w.Result(), 412, "condition_failed")
		value, _, _ := f.Store.Get("x")
		assert.Equal(t, "23", value)
		assert.Equal(t, 1, f.Store.Len())
	}
}

func TestErrorInAListNamesTheOperation(t *testing.T) {
	s, _ := leaderServer(t)
	for body, want := range map[string]string{
		`[{"op":"del","key":"a"},{"op":"delete","key":"x"}]`: `operation 2: unknown op "delete": use "set", "del" or "check"`,
		`[{"op":"del","key":""}]`:                            "operation 1: the key is missing or empty",
		`[` + setX + `,` + setX + `]`:                        `keys in a transaction must be unique: "x" appears twice`,
		`[` + setX + ` ` + setX + `]`:                        "the body is not valid JSON: , or ] is missing after operation 1",
	} {
		assert.Contains(t, send(s, "POST", "/apply", body).Body.String(), string(appendJSONString(nil, want)))
	}
}

func TestConditionsInHeaders(t *testing.T) {
	for _, tc := range []struct {
		name, value, key string
		status           int
	}{
		{"If-Match", `"17"`, "x", 200},
		{"If-Match", `W/"17"`, "x", 200}, // proxies weaken tags
		{"If-Match", `"16"`, "x", 412},
		{"If-Match", `"17"`, "y", 412},
		{"If-None-Match", `*`, "y", 200},
		{"If-None-Match", `*`, "x", 412},
		{"If-Match", `17`, "x", 400},
		{"If-Match", `"17", "18"`, "x", 400},
		{"If-Match", `"0"`, "y", 400},
		{"If-Match", `*`, "x", 400},
		{"If-Match", ``, "x", 400},
		{"If-None-Match", `"17"`, "x", 400},
		{"If-Unmodified-Since", "Thu, 17 Dec 2026 11:00:00 GMT", "x", 400},
	} {
		t.Run(tc.name+": "+tc.value+" "+tc.key, func(t *testing.T) {
			for _, r := range []struct{ method, path, body string }{
				{"POST", "/apply", `{"op":"del","key":"` + tc.key + `"}`},
				{"PUT", "/v1/kv/" + tc.key, "1"},
				{"DELETE", "/v1/kv/" + tc.key, ""},
			} {
				s, f := leaderServer(t)
				put(t, f, "x", "23")
				w := send(s, r.method, r.path, r.body, header(tc.name, tc.value))
				if want := tc.status; want == 200 {
					assert.Less(t, w.Code, 300)
				} else {
					assert.Equal(t, want, w.Code)
					value, _, _ := f.Store.Get("x")
					assert.Equal(t, "23", value)
				}
			}
		})
	}
}

func TestConditionIsInOnePlace(t *testing.T) {
	s, f := leaderServer(t)
	for _, body := range []string{`{"op":"del","key":"x","if":17}`, `[{"op":"del","key":"x"},{"op":"del","key":"y"}]`} {
		requireProblem(t, send(s, "POST", "/apply", body, header("If-Match", `"17"`)).Result(), 400, "invalid_condition")
	}
	both := func(r *http.Request) { r.Header = http.Header{"If-Match": {`"17"`}, "If-None-Match": {"*"}} }
	requireProblem(t, send(s, "PUT", "/v1/kv/x", "1", both).Result(), 400, "invalid_condition")
	twice := func(r *http.Request) { r.Header = http.Header{"If-Match": {`"17"`, `"18"`}} }
	requireProblem(t, send(s, "PUT", "/v1/kv/x", "1", twice).Result(), 400, "invalid_condition")
	assert.Zero(t, f.Applied())
}
