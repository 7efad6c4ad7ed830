package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file keeps what the nodes print, line by line and with times, so that the report can show it.
//
// A program that prints in a loop must not fill the judge's memory. But keeping only the latest lines would not do,
// because the judge checks the responses only at the end, and then needs the lines from the time of the violation. So
// each node's stdout and stderr have an allowance of bytes for each second of the run.

const (
	maxBytesPerSecond = 512 << 10 // This is the allowance.
	maxLineBytes      = 1000      // The rest of a longer line is dropped.
	lineOverhead      = 40        // A line takes this many bytes of memory besides its text.
)

// judgeSource is the source of the judge's own lines. A node's lines have a source such as "node1 stdout".
const judgeSource = "JUDGE"

// outputLine is a line that a node has printed, or a line in which the judge says what it does.
type outputLine struct {
	at           time.Duration // at is the time since the run began.
	source, text string
}

func judgeLine(at time.Duration, text string) outputLine {
	return outputLine{at: at, source: judgeSource, text: text}
}

func (l outputLine) String() string {
	return fmt.Sprintf("%8.3f %s: %s", l.at.Seconds(), l.source, l.text)
}

// size returns how much of an allowance the line uses.
func (l outputLine) size() int { return lineOverhead + len(l.text) }

// output has the lines of a run. Its zero value is empty, and it is safe for concurrent use.
type output struct {
	mu      sync.Mutex
	seconds map[sourceSecond]*keptLines
}

// sourceSecond identifies one second of one source, which is the unit that has an allowance.
type sourceSecond struct {
	source string
	begin  time.Duration
}

// keptLines has the lines of one sourceSecond that fit into its allowance.
type keptLines struct {
	lines   []outputLine
	bytes   int // bytes is the sum of the lines' sizes.
	dropped int // This many older lines did not fit.
}

// add records a line. If that exceeds the allowance, add drops the oldest lines of the same source and second, because
// a program's last lines say why it has ended.
func (o *output) add(line outputLine) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.seconds == nil {
		o.seconds = map[sourceSecond]*keptLines{}
	}
	second := sourceSecond{source: line.source, begin: line.at.Truncate(time.Second)}
	if o.seconds[second] == nil {
		o.seconds[second] = &keptLines{}
	}
	kept := o.seconds[second]
	kept.lines = append(kept.lines, line)
	kept.bytes += line.size()
	for kept.bytes > maxBytesPerSecond {
		kept.bytes -= kept.lines[0].size()
		kept.lines = kept.lines[1:]
		kept.dropped++
	}
}

// all returns the lines in the order of their times, with a notice wherever lines were dropped.
func (o *output) all() (lines []outputLine) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for second, kept := range o.seconds {
		if kept.dropped > 0 {
			notice := outputLine{at: kept.lines[0].at, source: second.source, text: droppedText(kept.dropped)}
			lines = append(lines, notice)
		}
		lines = append(lines, kept.lines...)
	}
	slices.SortStableFunc(lines, func(a, b outputLine) int { return cmp.Compare(a.at, b.at) })
	return lines
}

// droppedText is the notice that stands in for lines that the report does not have.
func droppedText(count int) string {
	return fmt.Sprintf("[the judge has dropped %d lines here]", count)
}

// since returns what the named node has printed on both its streams, from the given time on.
func (o *output) since(from time.Duration, node string) (lines []string) {
	for _, line := range o.all() {
		if line.at >= from && strings.HasPrefix(line.source, node) {
			lines = append(lines, line.String())
		}
	}
	return lines
}

// stream is the io.Writer for a node's stdout or stderr. It assembles lines, which a program may write in pieces.
type stream struct {
	judge *judge
	name  string // name is the source of the stream's lines.
	line  []byte // line is the unfinished line.
}

func (s *stream) Write(text []byte) (int, error) {
	for _, b := range text {
		if b == '\n' {
			s.endLine()
		} else if len(s.line) < maxLineBytes {
			s.line = append(s.line, b)
		}
	}
	return len(text), nil
}

// endLine records the unfinished line, unless it is empty.
func (s *stream) endLine() {
	if len(s.line) > 0 {
		s.judge.output.add(outputLine{at: s.judge.now(), source: s.name, text: string(s.line)})
	}
	s.line = s.line[:0]
}
