package verdict

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCutCrash(t *testing.T) {
	const stack = "\ngoroutine 7 [running]:\nmain.f()\n"
	const logLine = `level=INFO msg=set value="panic: stored"` + "\n"
	for _, test := range []struct{ name, output, want string }{
		{"a panic", "panic: boom\n" + stack, "panic: boom"},
		{"after a Printf", "applying 30panic: boom\n" + stack, "panic: boom"},
		{"after an indented Printf", "x\n\tapplying 30panic: boom\n" + stack, "panic: boom"},
		{"after a log line", logLine + "panic: boom\n" + stack, "panic: boom"},
		{"before another goroutine's print", "fatal error: boom\nvotes\n" + stack, "fatal error: boom"},
		{"a second panic in a deferred call", "panic: first\n\tpanic: second\n" + stack, "panic: first"},
		{"an abort", "SIGABRT: abort\nPC=0x1 m=0 sigcode=0\n" + stack, "SIGABRT: abort"},
		{"only a log line", logLine, ""},
		{"only a printed value", "panic: stored\n", ""},
		{"a log line and debug.PrintStack", logLine + "goroutine 7 [running]:\nmain.f()\n", ""},
	} {
		before, crash, after := CutCrash(test.output)

		assert.Equal(t, test.want, crash, test.name)
		assert.Equal(t, test.output, before+crash+after, test.name)
	}
}
