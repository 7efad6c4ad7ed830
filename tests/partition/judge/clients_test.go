package judge

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"dbdb/tests/partition/cluster"

	"github.com/stretchr/testify/assert"
)

// These tests check the keys and values that the judge's clients write.

// oneServer is a network in which all nodes have the same address. The clients call no method but Addr.
type oneServer struct{ cluster.Backend }

func (oneServer) Addr(int) string { return "store.invalid" }

// writesOfARun returns the writes that a new judge sends to a store that acknowledges everything.
func writesOfARun(t *testing.T) []operation {
	acknowledge := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }
	store := httptest.NewTestServer(t, http.HandlerFunc(acknowledge))
	j := newJudge(oneServer{}, "store", t.TempDir())
	j.client = store.Client()
	defer j.cancel()
	const firstNode = 0
	for round := range 100 {
		j.writeNext(firstNode, round)
	}
	j.writeUntilAcknowledged("-without-node1")
	return j.ops
}

// A store may have kept the data of an earlier run, which the judge would take for values that nobody wrote.
func TestRunsShareNoKey(t *testing.T) {
	earlierKeys := map[string]bool{}
	for _, op := range writesOfARun(t) {
		earlierKeys[op.key] = true
	}

	for _, op := range writesOfARun(t) {
		assert.False(t, earlierKeys[op.key], "both runs write %s", op.key)
	}
}

func TestRunHasThreeHotKeysAndSetsTheOthersOnce(t *testing.T) {
	hotKeys := map[string]bool{}
	writeOnceKeys := map[string]bool{}

	for _, op := range writesOfARun(t) {
		isSet := op.value != noValue
		if !isWriteOnceKey(op.key) {
			hotKeys[op.key] = true
		} else if isSet {
			assert.False(t, writeOnceKeys[op.key], "%s is set twice", op.key)
			writeOnceKeys[op.key] = true
		}
	}

	assert.Len(t, hotKeys, 3)
	assert.NotEmpty(t, writeOnceKeys)
}

// README.md promises plain keys and values, so that a store need not decode escapes in JSON or in a URL.
func TestKeysAndValuesArePlain(t *testing.T) {
	for _, op := range writesOfARun(t) {
		assert.Regexp(t, `^[a-z0-9_-]+$`, op.key)
		assert.Regexp(t, `^[a-z0-9_-]*$`, op.value) // A deletion has the empty value.
	}
}
