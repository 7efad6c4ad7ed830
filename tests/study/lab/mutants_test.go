package lab

import (
	"flag"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var mutantsFlag = flag.Bool("mutants", false, "run the lab on edits of two solutions, which takes minutes")

func needsMutantsFlag(t *testing.T) {
	if !*mutantsFlag {
		t.Skip("needs -mutants")
	}
}

// loadMutants returns the edits of mini and of the second solution that are in a subfolder of their catalogs.
func loadMutants(t *testing.T, subfolder string) (all []mutant.Mutant) {
	needsMutantsFlag(t)
	for _, catalog := range []string{"tests/mutants/lab", "tests/mutants/lab/second"} {
		mutants, err := mutant.Load(filepath.Join(root, catalog, subfolder), nil)
		require.NoError(t, err)
		all = append(all, mutants...)
	}
	return all
}

// A mutant's name begins with the part that must find it, and its line "Seen:" has a piece of the lab's output.
func TestLabFailsWrongRafts(t *testing.T) {
	mutants := loadMutants(t, ".")
	h := newHandout(t)
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			h.solveWith(t, m)
			part, _, _ := strings.Cut(m.Name, "-")

			output, err := h.run("test", "-vet=off", "-part="+part)

			assert.Error(t, err)
			assert.Contains(t, output, m.Seen)
			t.Log(regexp.MustCompile(`(?m)^(Broken rule|To repeat it).*`).FindAllString(output, -1))
		})
	}
}

func TestLabPassesCorrectRafts(t *testing.T) {
	mutants := loadMutants(t, "correct")
	h := newHandout(t)
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			h.solveWith(t, m)

			output, err := h.run("test", "-vet=off", "-seeds=50")

			assert.NoError(t, err, output)
		})
	}
}
