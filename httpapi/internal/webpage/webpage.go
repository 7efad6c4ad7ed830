package webpage

import (
	"bytes"
	"embed"
	"mime"
	"net/http"
	"path"
	"strings"
)

// This file finds the file that a request asks for, and sets its security headers.

// The patterns skip hidden files, because an editor's lock file would break the build.
//
//go:embed index.html [^.]*.css [^.]*.js
var files embed.FS

// dir is the URL path of the scripts and the style sheet. index.html names them by relative URLs, so that
// a proxy can serve the web UI under any path.
const dir = "/page/"

// policy is a Content-Security-Policy that allows only the web UI's own files, inline images, and
// requests to this node. So markup in a key or a value could run no script, even if a bug rendered it as
// HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// File returns the file of the web UI that a request asks for, and its content type. The path / means
// index.html only if the request explicitly accepts HTML. Browsers do, while curl accepts */*.
func File(r *http.Request) (body []byte, contentType string, found bool) {
	name, isFile := strings.CutPrefix(r.URL.Path, dir)
	if r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
		name = "index.html"
	} else if !isFile {
		return nil, "", false
	}
	body, err := files.ReadFile(name)
	if r.URL.Path == dir+"index.html" { // At this URL, the other files are in the same directory.
		body = bytes.ReplaceAll(body, []byte(`="page/`), []byte(`="`))
	}
	return body, mime.TypeByExtension(path.Ext(name)), err == nil
}

// Protect sets the security headers for a file of the web UI. They keep other websites from framing the
// web UI, and keep it from loading their content or telling them its URL.
func Protect(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "no-referrer")
}
