package benchreport

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTableHasMediansAndRatiosOfTheSameRound(t *testing.T) {
	r := Results{Stores: []string{"ours", "theirs"}, Loads: []string{"unmeasured", "kill", "set"}, Values: map[Cell][]float64{
		{"ops/s", "set", "ours"}: {1000, 2000, 3000}, {"ops/s", "set", "theirs"}: {500, 4000, 1000},
		{"outage-ms", "kill", "ours"}: {20}, {"outage-ms", "kill", "theirs"}: {200},
	}}
	table := r.Table()
	assert.Regexp(t, `(?m)^  set +2,000 +1,000 +2\.00 \(0\.50–3\.00\)$`, table)
	assert.Regexp(t, `(?m)^  kill +20\.0 +200 +0\.10 \(0\.10–0\.10\)$`, table)
	assert.NotContains(t, table, "unmeasured")
}

func TestSkippedRowsAndZerosAreNotDivided(t *testing.T) {
	r := Results{Stores: []string{"ours", "zero", "skips"}, Loads: []string{"list"}, Values: map[Cell][]float64{
		{"refused-%", "list", "ours"}: {0}, {"refused-%", "list", "zero"}: {0},
	}}
	assert.Regexp(t, `(?m)^  list +0\.00 +0\.00 +– *$`, r.Table())
}
