package nemesis

import (
	"fmt"
	"strings"
	"testing"

	"dbdb/tests/partition/cluster"

	"github.com/stretchr/testify/assert"
)

func TestPartitionsAreWhatTheyAreCalled(t *testing.T) {
	for k, want := range []string{ // which of five nodes each one does not hear
		"1234 0 0 0 0",
		"1234    ",
		" 0 0 0 0",
		"234 234 01 01 01",
		" 34 34 12 12",
		"23 34 04 01 12",
	} {
		l, deafTo := cluster.NewLinks(5), make([]string, 5)
		partitions[k].draw(l, []int{0, 1, 2, 3, 4}, nil)
		for from := range l {
			for to, link := range l[from] {
				if link.Loss > 0 {
					deafTo[to] += fmt.Sprint(from)
				}
			}
		}
		assert.Equal(t, want, strings.Join(deafTo, " "), partitions[k].name)
	}
}
