package lab

import (
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCoverageIncludesTheWorkers(t *testing.T) {
	needsMutantsFlag(t)
	h := newHandout(t)
	h.solve(t, mini, mutant.Mutant{})

	output, err := h.run("test", "-cover", "-part=2", "-seeds=2")

	require.NoError(t, err, output)
	assert.Regexp(t, `coverage: [1-9]\d\.\d%`, output)
}
