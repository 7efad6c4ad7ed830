package verdict

import "regexp"

// Go reports a crash with a message, an empty line, and then the stacks.
var (
	// crashMessage captures the first line of such a message. Go indents any further lines. The pattern is not anchored,
	// because a print without a newline may precede the message.
	crashMessage = regexp.MustCompile(`((?:panic|fatal error|SIGABRT): .*)(?:\n\t.*)*`)
	crashStack   = regexp.MustCompile(`\n\ngoroutine \d`)
)

// CutCrash slices the output of a Go program around the line that reports its crash, such as "panic: boom". If the
// program has not crashed, CutCrash returns output, "", "".
//
// A log line or a printed value may contain "panic: " too. So only the last such line before a stack counts.
func CutCrash(output string) (before, crash, after string) {
	messages := crashMessage.FindAllStringSubmatchIndex(output, -1)
	for k, message := range messages {
		begin, end := message[2], message[3]
		nextMessage := len(output)
		if k+1 < len(messages) {
			nextMessage = messages[k+1][0]
		}
		if crashStack.MatchString(output[end:nextMessage]) {
			return output[:begin], output[begin:end], output[end:]
		}
	}
	return output, "", ""
}
