package testkit

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"strings"
)

// Proxy forwards HTTP requests unchanged, and streams the responses back. Unlike httputil.ReverseProxy, it holds
// no mutex while it writes, so a ResponseWriter may block without stopping virtual time.
type Proxy struct {
	URL       string               // scheme://host:port of the node
	Transport http.RoundTripper    // the default uses real sockets
	Intercept func(*http.Response) // if set, it sees each response and may change it
	HangUp    bool                 // if the node is unreachable, close the connection instead of sending a 502
}

// ServeHTTP forwards one request.
func (p Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out := r.Clone(r.Context())
	out.URL.Scheme, out.URL.Host, _ = strings.Cut(p.URL, "://")
	if r.ContentLength == 0 {
		out.Body = http.NoBody // Otherwise the length would count as unknown.
	}
	resp, err := cmp.Or(p.Transport, http.DefaultTransport).RoundTrip(out)
	if err != nil {
		if p.HangUp {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer resp.Body.Close()
	if p.Intercept != nil {
		p.Intercept(resp)
	}
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	_, err = io.Copy(flushing{w}, resp.Body)
	hasConnection := r.Context().Value(http.ServerContextKey) != nil
	if err != nil && hasConnection {
		panic(http.ErrAbortHandler) // A truncated response must not look complete.
	}
}

// flushing sends each write at once, as a watch requires.
type flushing struct{ http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.ResponseWriter.Write(p)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(f.ResponseWriter).Flush()
}
