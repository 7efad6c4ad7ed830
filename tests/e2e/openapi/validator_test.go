// Package openapi checks httpapi/openapi.yaml against real responses and against the source. It is a
// package of its own so that no other test has to compile the validator.
package openapi

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
	"github.com/stretchr/testify/require"
)

const (
	documentPath = "../../../httpapi/openapi.yaml"
	linesType    = "application/x-ndjson"
)

func init() { openapi3filter.RegisterBodyDecoder(linesType, openapi3filter.JSONBodyDecoder) }

// load returns the document with closed schemas. The published ones are open, so that generated
// clients tolerate fields of later releases.
func load(t *testing.T) *openapi3.T {
	doc, err := openapi3.NewLoader().LoadFromFile(documentPath)
	require.NoError(t, err)
	for _, ref := range doc.Components.Schemas {
		s := ref.Value
		for _, part := range s.AllOf { // merged, because each closed part would reject the others' fields
			s.Required = append(s.Required, part.Value.Required...)
			for name, property := range part.Value.Properties {
				s.WithPropertyRef(name, property)
			}
		}
		s.AllOf = nil
		if len(s.Properties) > 0 {
			s.WithoutAdditionalProperties()
		}
	}
	return doc
}

// validator sends requests, and checks them and their responses against the document.
type validator struct {
	t      *testing.T
	doc    *openapi3.T
	router routers.Router
	seen   map[*openapi3.Operation]bool

	// network is a cluster that never starts. It gives access to the virtual network, which all clusters of a test share.
	network *dbdbtest.Cluster
	client  *http.Client
}

// newValidator returns a validator for nodes in virtual time.
func newValidator(t *testing.T) *validator {
	doc := load(t)
	router, err := gorillamux.NewRouter(doc)
	require.NoError(t, err)
	network := dbdbtest.NewVirtualUnstarted(t, 1)
	client := network.HTTPClient()
	client.Timeout = time.Minute
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &validator{t, doc, router, map[*openapi3.Operation]bool{}, network, client}
}

type headers map[string]string

// call is a request, and the response that it should get.
type call struct {
	request string // method and target
	headers headers
	body    string
	invalid bool // the document must reject the request too

	status int
	code   string // of the error; empty matches all
}

// exchange is a validated request, and its response with the body still unread.
type exchange struct {
	*http.Response
	input *openapi3filter.RequestValidationInput
}

var (
	options = &openapi3filter.Options{
		IncludeResponseStatus: true, SkipSettingDefaults: true, RejectWhenRequestBodyNotSpecified: true,
		AuthenticationFunc: openapi3filter.NoopAuthenticationFunc,
	}
	// genericHeaders are not specific to this API, and need no description.
	genericHeaders = []string{
		"Accept", "Authorization", "Origin", "Content-Encoding", "Content-Type", "Content-Length", "Date",
		"Allow", "Cache-Control", "X-Content-Type-Options", "Content-Security-Policy", "Referrer-Policy",
	}
)

func (v *validator) prepare(url string, c call) *openapi3filter.RequestValidationInput {
	v.t.Helper()
	method, target, _ := strings.Cut(c.request, " ")
	r, err := http.NewRequestWithContext(v.t.Context(), method, url+target, strings.NewReader(c.body))
	require.NoError(v.t, err)
	if method == http.MethodPut {
		r.Header.Set("Content-Type", "application/octet-stream")
	} else if c.body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for name, value := range c.headers {
		r.Header.Set(name, value)
	}
	route, params, err := v.router.FindRoute(r)
	require.NoError(v.t, err, c.request)
	v.seen[route.Operation] = true
	return &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route, Options: options}
}

func (v *validator) start(url string, c call) exchange {
	v.t.Helper()
	input := v.prepare(url, c)
	err := validateRequest(input)
	if c.invalid {
		require.Error(v.t, err, "the document accepts %.80s %.80s", c.request, c.body)
	} else {
		require.NoError(v.t, err, c.request)
	}
	resp, err := v.client.Do(input.Request)
	require.NoError(v.t, err, c.request)
	v.t.Cleanup(func() { resp.Body.Close() })
	return exchange{resp, input}
}

// run makes the calls in order, and returns the last response's headers.
func (v *validator) run(url string, calls ...call) (last http.Header) {
	v.t.Helper()
	for _, c := range calls {
		e := v.start(url, c)
		body, err := io.ReadAll(e.Body)
		require.NoError(v.t, err, c.request)
		require.Equal(v.t, c.status, e.StatusCode, "%.80s: %s", c.request, body)
		if c.code != "" {
			require.Contains(v.t, string(body), `"code":"`+c.code+`"`, c.request)
		}
		parts := [][]byte{body}
		if strings.HasPrefix(e.Header.Get("Content-Type"), linesType) {
			parts = slices.Collect(bytes.Lines(body))
			require.NotEmpty(v.t, parts, c.request)
		}
		for _, part := range parts {
			require.NoError(v.t, e.validate(part), "%.80s: %d", c.request, e.StatusCode)
		}
		last = e.Header
	}
	return last
}

// watch returns a function that validates lines up to the next one that contains a text.
func (v *validator) watch(url, query string) (until func(text string)) {
	e := v.start(url, call{request: "GET /v1/kv?watch=true&" + query})
	require.Equal(v.t, 200, e.StatusCode)
	lines := bufio.NewScanner(e.Body)
	return func(text string) {
		v.t.Helper()
		for found := false; !found; found = strings.Contains(lines.Text(), text) {
			require.True(v.t, lines.Scan(), "no line with %s: %v", text, lines.Err())
			require.NoError(v.t, e.validate(lines.Bytes()))
		}
	}
}

// validateRequest also rejects undocumented parameters, which the library ignores.
func validateRequest(input *openapi3filter.RequestValidationInput) error {
	params := slices.Concat(input.Route.PathItem.Parameters, input.Route.Operation.Parameters)
	for name := range input.Request.URL.Query() {
		if params.GetByInAndName("query", name) == nil {
			return fmt.Errorf("undocumented query parameter %s", name)
		}
	}
	for name := range input.Request.Header {
		if params.GetByInAndName("header", name) == nil && !slices.Contains(genericHeaders, name) {
			return fmt.Errorf("undocumented header %s", name)
		}
	}
	return openapi3filter.ValidateRequest(input.Request.Context(), input)
}

// validate checks the response with a body, or with one JSON line. Unlike the library, it rejects
// undocumented headers and bodies.
func (e exchange) validate(body []byte) error {
	documented := e.input.Route.Operation.Responses.Status(e.StatusCode)
	if documented == nil {
		return fmt.Errorf("undocumented status %d", e.StatusCode)
	}
	known := slices.AppendSeq(slices.Clone(genericHeaders), maps.Keys(documented.Value.Headers))
	for name := range e.Header {
		if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) }) {
			return fmt.Errorf("undocumented header %s", name)
		}
	}
	if len(body) > 0 && len(documented.Value.Content) == 0 {
		return errors.New("undocumented body")
	}
	// The library skips 304 and 307, so it is given the documented response as a 200.
	input, route := *e.input, *e.input.Route
	route.Operation = &openapi3.Operation{Responses: openapi3.NewResponses(openapi3.WithStatus(200, documented))}
	input.Route = &route
	return openapi3filter.ValidateResponse(input.Request.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &input, Status: 200, Header: e.Header, Body: io.NopCloser(bytes.NewReader(body)), Options: options,
	})
}

func TestValidatorRejectsWhatIsUndocumented(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newValidator(t)
		const problem = `{"title":"","status":400,"detail":"","code":`
		for _, tc := range []struct {
			request                   string
			status                    int
			contentType, header, body string
			want                      string
		}{
			{"GET /v1/kv", 418, "", "", "", "undocumented status"},
			{"GET /v1/kv", 200, linesType, "Dbdb-New", `{"reset":true}`, "undocumented header"},
			{"GET /v1/kv", 200, linesType, "", `{"reset":true,"new":1}`, `"new" is unsupported`},
			{"GET /v1/kv", 400, "application/problem+json", "", problem + `"new"}`, "not one of the allowed values"},
			{"GET /v1/kv", 307, "", "", "", `"Location" missing`},
			{"GET /v1/kv", 307, "", "Location", "text", "undocumented body"},
			{"GET /v1/cluster", 200, "application/json", "", `{"new":1}`, `"new" is unsupported`},
		} {
			resp := &http.Response{StatusCode: tc.status, Header: http.Header{"Content-Type": {tc.contentType}}}
			e := exchange{resp, v.prepare("", call{request: tc.request})}
			if tc.header != "" {
				e.Header.Set(tc.header, "1")
			}
			require.ErrorContains(t, e.validate([]byte(tc.body)), tc.want)
		}
	})
}
