package httpapi_test

import (
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyBrowsersGetThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		get := func(path, accept string) *http.Response {
			return send(n, "GET", path, "", header("Accept", accept)).Result()
		}
		resp := get("/", "text/html,application/xhtml+xml,*/*;q=0.8")
		assert.Equal(t, 200, resp.StatusCode)
		assert.Equal(t, "text/html; charset=utf-8", resp.Header.Get("Content-Type"))
		assert.Contains(t, resp.Header.Get("Content-Security-Policy"), "default-src 'none'; script-src 'self';")
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		files := regexp.MustCompile(`(?:src|href)="(page/.*?)"`).FindAllSubmatch(body, -1)
		assert.Len(t, files, 3)
		for _, file := range files {
			resp := get("/"+string(file[1]), "*/*")
			assert.Equal(t, 200, resp.StatusCode, "%s", file[1])
			assert.Regexp(t, "/(css|javascript)", resp.Header.Get("Content-Type"))
		}
		requireProblem(t, get("/", "*/*"), 404, "not_found") // curl's
		requireProblem(t, get("/page/webpage.go", "*/*"), 404, "not_found")
	})
}

func TestCurlIsToldOfTheWebUI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		response := send(start(t), "GET", "/", "")

		assert.Contains(t, response.Body.String(), "a browser gets the web UI at /")
	})
}

// A value of the store may be markup. The policy forbids scripts in it, and text is never parsed.
func TestLintPageMakesNoMarkupFromText(t *testing.T) {
	testkit.Lint(t, "Build the element with the helpers of httpapi/internal/webpage/dom.js, and load nothing from another host.")
	scripts, err := filepath.Glob("internal/webpage/[^.]*.js")
	require.NoError(t, err)
	require.NotEmpty(t, scripts)
	for _, name := range append(scripts, "internal/webpage/index.html") {
		text := testkit.ReadFile(t, name)
		assert.NotRegexp(t, `innerHTML|outerHTML|insertAdjacentHTML|document\.write|eval\(| on\w+="| style="|https?://[^w]`, text, name)
	}
}
