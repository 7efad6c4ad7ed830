package nemesis

// This file checks the patterns of partitions.go that draw no random numbers.

import (
	"testing"

	"dbdb/tests/partition/cluster"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// unheard maps a node to the nodes whose packets it no longer receives. A node that hears all others has no entry.
type unheard map[int][]int

func TestPatternsCutTheLinksThatTheirNamesPromise(t *testing.T) {
	order := []int{0, 1, 2, 3, 4} // Node 0 is the victim.
	tests := []struct {
		fault string
		want  unheard
	}{
		{"partition: %s is isolated", unheard{0: {1, 2, 3, 4}, 1: {0}, 2: {0}, 3: {0}, 4: {0}}},
		{"one-way partition: %s receives nothing", unheard{0: {1, 2, 3, 4}}},
		{"one-way partition: %s sends nothing", unheard{1: {0}, 2: {0}, 3: {0}, 4: {0}}},
		{"partition: %s is in the minority", unheard{0: {2, 3, 4}, 1: {2, 3, 4}, 2: {0, 1}, 3: {0, 1}, 4: {0, 1}}},
		{"partial partition: only %s reaches both halves of the cluster", unheard{1: {3, 4}, 2: {3, 4}, 3: {1, 2}, 4: {1, 2}}},
		{"partial partition: each node is cut off from different peers", unheard{0: {2, 3}, 1: {3, 4}, 2: {0, 4}, 3: {0, 1}, 4: {1, 2}}},
	}
	patterns := map[string]pattern{}
	for _, p := range partitions {
		patterns[p.name] = p.cut
	}
	for _, test := range tests {
		require.Contains(t, patterns, test.fault)
		cut := patterns[test.fault]
		links := cluster.NewLinks(len(order))

		cut(links, order, nil) // These patterns need no random generator.

		assert.Equal(t, test.want, unheardNodes(links), test.fault)
	}
}

// unheardNodes lists, for each node, the senders whose packets to that node the links lose.
func unheardNodes(links cluster.Links) unheard {
	result := unheard{}
	for from := range links {
		for to, link := range links[from] {
			if link.Loss > 0 {
				result[to] = append(result[to], from)
			}
		}
	}
	return result
}
