package e2e

import (
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file runs the examples of the database's design page.

// The examples continue one log, and the page's sentences name its entries. So the indexes must match too, although
// isShownAs ignores them.
func TestExamplesOfTheDatabasesDesign(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "curl")
	const page = "../../kvstore/DESIGN.md"
	r := newReader(t)
	start := scripts(t, page, "From a log to a database")[0]
	r.startNode(strings.TrimSpace(start)).ready()

	for _, heading := range []string{"Keys and transactions", "Idempotency keys", "Expiry"} {
		for _, c := range shellExamples(t, page, heading) {
			var output string
			run := func() string {
				output = strings.ReplaceAll(r.run(c.line), "\r\n", "\n") // HTTP headers end with CRLF.
				return output
			}
			if strings.HasPrefix(c.line, "dbdb log ") {
				awaitShown(t, c, run) // A key may expire late on a busy machine.
			} else {
				requireShown(t, c, run())
			}

			exactLines := strings.TrimPrefix(c.want, "…\n")
			assert.Contains(t, output, exactLines, c.line)
		}
	}
}
