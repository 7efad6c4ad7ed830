package partition

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A leader that is cut off keeps leading for a second, and forwarded requests get no response from it. In virtual
// time, failLeader checks the same.
func TestClientsOfOtherNodesNoticeNoPartitionOfTheLeader(t *testing.T) {
	if !useProcesses() {
		t.Skip("needs the processes backend")
	}
	*seed = cmp.Or(*seed, 1)
	results := onProcesses(t, func(n *nemesis) {
		for range 4 {
			n.awaitRecovery()
			leader := n.leader()
			failure := n.watchFromOtherNodes(leader, func() {
				n.isolateNode(leader)
				n.sleep(1500 * time.Millisecond)
			})
			assert.Nil(n.t, failure)
			n.healLinks()
		}
	})
	for _, r := range results {
		assert.Empty(t, r.Violations)
	}
}
