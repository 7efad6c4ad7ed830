package server

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDocumentedPatternFindsTheLoadedMessage(t *testing.T) {
	doc, err := os.ReadFile("../../docs/deployment.md")
	require.NoError(t, err)
	command := regexp.MustCompile(`kubectl logs .* \| grep '(.+)'`).FindSubmatch(doc)
	require.NotNil(t, command)
	assert.Regexp(t, string(command[1]), loadedMessage("--token-file", 1, make([]byte, 32)))
}
