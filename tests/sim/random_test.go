package sim

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// randomStream.exponential approximates its distribution with integers. The mean of many draws must
// still be within 10% of the requested mean.
func TestExponentialDrawsHaveTheirMean(t *testing.T) {
	const draws, mean = 20000, 10000
	r := newRandomStream(1, worldStream)
	sum := int64(0)
	for range draws {
		sum += r.exponential(mean)
	}
	assert.InDelta(t, mean, sum/draws, mean/10)
}
