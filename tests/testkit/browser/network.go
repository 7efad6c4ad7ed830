package browser

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// request is what a page wants to load.
type request struct {
	RequestID string
	Request   struct {
		URL, Method, PostData string
		Headers               map[string]string
	}
}

type header struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// load asks the server in place of chromium. That would break off all requests whenever the machine gets
// or loses a network interface, as when another test starts a container, and has no option against that.
func (p *Page) load(event message) {
	var r request
	if err := json.Unmarshal(event.Params, &r); err != nil {
		p.report(err.Error())
		return
	}
	answer := map[string]any{"requestId": r.RequestID}
	method := "Fetch.fulfillRequest"
	if status, headers, body, err := r.send(); err == nil {
		answer["responseCode"], answer["responseHeaders"], answer["body"] = status, headers, body
	} else {
		method, answer["errorReason"] = "Fetch.failRequest", "ConnectionRefused"
	}
	_, _ = p.chromium.call(p.session, method, answer) // the page may have gone
}

func (r request) send() (status int, headers []header, body []byte, err error) {
	request, err := http.NewRequest(r.Request.Method, r.Request.URL, strings.NewReader(r.Request.PostData))
	if err != nil {
		return 0, nil, nil, err
	}
	for name, value := range r.Request.Headers {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return 0, nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	for name, values := range response.Header {
		headers = append(headers, header{name, strings.Join(values, ", ")})
	}
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, headers, body, err
}
