package judge

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCrashIsNamedAfterAPrintWithoutANewline(t *testing.T) {
	err := &crash{output: "votingpanic: boom\n\ngoroutine 7 [running]:\n"}

	assert.ErrorContains(t, err, ": panic: boom")
}
