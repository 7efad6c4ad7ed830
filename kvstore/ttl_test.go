package kvstore

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSnapshotHasNoLaterTTLs(t *testing.T) {
	l := lead(t, New())
	l.set("changed", 10)
	l.set("made permanent", 10)
	l.set("permanent", 0)
	snapshot := l.Snapshot()
	l.set("changed", 20)
	l.set("made permanent", 0)
	l.set("permanent", 20)

	s := restored(t, written(t, snapshot))
	for key, ttl := range map[string]int{"changed": 10, "made permanent": 10, "permanent": 0} {
		e, _ := s.Entry(key)
		assert.Equal(t, ttl, e.TTL, key)
	}
}

// Otherwise a former holder would keep the lock of a dead successor alive.
func TestRenewalForAnotherIndexLeavesTheTTLTimer(t *testing.T) {
	l := lead(t, New())
	l.set("x", 10)
	l.pass(9)
	_, index, _ := l.Get("x")
	l.Renew("x", index+1)
	l.pass(4)
	l.commit()
	assert.False(t, l.has("x"))
}
