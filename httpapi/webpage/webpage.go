// Package webpage embeds the web UI that every node serves: cluster status, up to ten minutes of
// history, and a key editor. It is plain HTML, CSS and JavaScript, and calls only the API of the
// node that served it. Tests find its elements by ID.
package webpage

import (
	"embed"
	"mime"
	"net/http"
	"path"
	"strings"
)

//go:embed index.html *.css *.js
var files embed.FS

// dir comes before the names of the files that the page loads.
const dir = "/page/"

// policy allows nothing but the page's own files and requests to this node. So a key or a value
// that contains markup could do nothing, even if the page showed it as such.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// File returns what a browser gets for a path, and its content type. At / only browsers get the
// page: they ask for HTML, while curl and others ask for anything.
func File(r *http.Request) (body []byte, contentType string, found bool) {
	name, isFile := strings.CutPrefix(r.URL.Path, dir)
	if r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
		name, isFile = "index.html", true
	}
	if !isFile || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil, "", false
	}
	body, err := files.ReadFile(name)
	return body, mime.TypeByExtension(path.Ext(name)), err == nil
}

// Protect sets the headers that keep other sites and the contents of keys out of the page.
func Protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "no-referrer")
}
