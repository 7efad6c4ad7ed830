package commands

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/kvstore/api"

	"github.com/stretchr/testify/assert"
)

// moveAToB requires that the key b does not exist.
const moveAToB = `[{"op":"del","key":"a"}, {"op":"set","key":"b","value":"moved","if":0}]`

func TestTxnChangesItsKeysAndPrintsLikeSet(t *testing.T) {
	for format, want := range map[string]string{"text": "", "json": `{"index":5,"term":2}` + "\n"} {
		synctest.Test(t, func(t *testing.T) {
			n := nodeWith(t, "a")

			stdout := n.pipeOK(moveAToB, "txn", "-o", format)

			assert.Equal(t, want, stdout)
			assert.Equal(t, "b=moved", n.values())
		})
	}
}

func TestTxnWithAFailedConditionNamesItsKeyAndChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a", "b")

		stderr := n.pipeExits(cli.ExitCondition, moveAToB, "txn")

		assert.Equal(t, `dbdb: "b" exists, with index 5; nothing was done`+"\n", stderr)
		assert.Equal(t, "a=1 b=1", n.values())
	})
}

// A second application would fail the condition, or delete the key that a client has created in between.
func TestTxnWhoseResponseIsLostAppliesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		lossy := n.losingFirstResponse(func() { n.run("set", "a", "later") })

		lossy.pipeOK(moveAToB, "txn")

		assert.Equal(t, "a=later b=moved", n.values())
	})
}

func TestTxnThatCannotBeRetriedHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lossy := newNode(t).hidingPositions().losingFirstResponse(func() {})

		stderr := lossy.pipeExits(cli.ExitUnknown, moveAToB, "txn")

		assert.Contains(t, stderr, "may or may not")
	})
}

func TestTxnWithoutInputIsAUsageError(t *testing.T) {
	for _, input := range []string{"", "\n"} {
		stderr := closedPort(t).pipeExits(exitUsage, input, "txn")

		assert.Contains(t, stderr, "standard input is empty")
	}
}

func TestTxnThatIsCutShortChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		firstOperation, _, _ := strings.Cut(moveAToB, ", ")

		stderr := n.pipeExits(exitFailure, firstOperation, "txn")

		assert.Contains(t, stderr, "not valid JSON")
		assert.Equal(t, "a=1", n.values())
	})
}

func TestTxnNamesWhatIsWrongWithItsInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodeWith(t, "a")
		for input, cause := range map[string]string{"\ufeff" + moveAToB: "byte order mark", "[]": "no operations"} {
			stderr := n.pipeExits(exitFailure, input, "txn")

			assert.Contains(t, stderr, cause)
			assert.Equal(t, "a=1", n.values())
		}
	})
}

func TestTxnMayBeAsLargeAsANodeAccepts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)

		n.pipeOK(moveAToB+strings.Repeat(" ", api.MaxBodyBytes-len(moveAToB)), "txn")

		assert.Equal(t, "b", n.keys())
	})
}

func TestTxnStopsReadingOneByteBeyondTheLimit(t *testing.T) {
	const surplus = 100
	input := strings.NewReader(strings.Repeat(" ", api.MaxBodyBytes+surplus))
	var stderr strings.Builder

	code := closedPort(t).exec(t.Context(), input, io.Discard, &stderr, "txn")

	assert.Equal(t, exitFailure, code)
	assert.Contains(t, stderr.String(), "larger than 8 MiB; nothing was done")
	assert.Equal(t, surplus-1, input.Len())
}

func TestTxnIsCompleted(t *testing.T) {
	stdout := closedPort(t).ok("completion", "bash", "--", "tx")

	assert.Regexp(t, "^txn\t", stdout)
}
