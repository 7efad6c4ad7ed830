package tidy

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTroubleshootingQuotesExistingMessages(t *testing.T) {
	enterRoot(t)
	var source strings.Builder
	walk(t, func(path string) {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "tests/") {
			source.WriteString(read(t, path))
		}
	})
	exampleValue := regexp.MustCompile(`\S*[\d…]\S*`)
	quotations := regexp.MustCompile("(?m)^> .+").FindAllString(read(t, "cmd/dbdb/docs/troubleshooting.md"), -1)
	require.NotEmpty(t, quotations)
	for _, message := range codeInText.FindAllString(strings.Join(quotations, "\n"), -1) {
		for _, fragment := range exampleValue.Split(strings.Trim(message, "`"), -1) {
			assert.True(t, strings.Contains(source.String(), fragment), "%s: %q is not in the code", message, fragment)
		}
	}
}
