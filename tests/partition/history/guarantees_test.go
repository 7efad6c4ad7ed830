package history

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestManualMapsEachGuaranteeToAMutant(t *testing.T) {
	manual, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	for _, g := range Guarantees() {
		row := regexp.MustCompile("(?m)^\\| `" + g.Name + "` \\|.*\\| (`.*`) \\|\r?$").FindSubmatch(manual)
		require.NotNil(t, row, g.Name)
		for name := range strings.SplitSeq(string(row[1]), ", ") {
			text, err := os.ReadFile("../../mutants/catalog/" + strings.Trim(name, "`") + ".mutant")
			require.NoError(t, err)
			assert.Contains(t, string(text), "\nGuarantee: "+g.Name+"\n", name)
		}
	}
}
