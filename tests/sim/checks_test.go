package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// This file tests the checks themselves, because a check that never fails proves nothing. Each case
// breaks one property, or comes close to breaking it. The cases are in the files checks_*_test.go.

// checkCase is a situation, and the check that must fail in it.
type checkCase struct {
	name  string
	fails property
	// happens brings about the situation in a committedWorld, of which n is server n1.
	happens func(w *world, n *node)
}

// noCheck is the value of checkCase.fails for a legal situation.
const noCheck property = ""

func TestChecksFailWhenTheirPropertyIsBroken(t *testing.T) {
	cases := slices.Concat(durabilityCases, snapshotCases, memberCases, clientCases)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w, n := committedWorld()
			failed := failing(func() { c.happens(w, n) })
			assert.Equal(t, c.fails, failed)
		})
	}
}
