package client

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/cluster"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

func isTerminal(stream any) bool {
	f, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

// isPipeOrFile reports whether the input is redirected from something other than a device, such as /dev/null.
func isPipeOrFile(in io.Reader) bool {
	f, isFile := in.(*os.File)
	if !isFile {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeDevice == 0
}

// awaitBrokenPipe fails with the exit code of SIGPIPE when a pipe loses its reader. Only a write raises that signal,
// and a watch of quiet keys writes nothing. It returns nil when ctx ends, or at once if the output is not a pipe.
func awaitBrokenPipe(ctx context.Context, out io.Writer) error {
	f, isFile := out.(*os.File)
	if !isFile {
		return nil
	}
	if info, err := f.Stat(); err != nil || info.Mode().Type() != os.ModeNamedPipe {
		return nil
	}
	// Linux reports POLLERR. macOS reports POLLHUP, but only if some event is requested, so this requests an
	// event that pipes never have.
	pipe := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLPRI}}
	for cluster.Pause(ctx, 100*time.Millisecond) {
		_, err := unix.Poll(pipe, 0)
		if err == nil && pipe[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			return cli.Ended(128 + int(unix.SIGPIPE))
		}
	}
	return nil
}

// notAValue returns why what a stream has cannot be meant as a value, or "".
func notAValue(stream io.Reader) string {
	f, isFile := stream.(*os.File)
	if !isFile {
		return ""
	}
	info, err1 := f.Stat()
	null, err2 := os.Stat(os.DevNull)
	if err1 == nil && err2 == nil && os.SameFile(info, null) {
		return "is /dev/null"
	}
	if at, err := f.Seek(0, io.SeekCurrent); err == nil && at > 0 { // in: while read k v; do dbdb set $k $v; done < file
		return "is a file that another program is reading"
	}
	return ""
}

// table shows records to people: a row for each, in columns that grow when a longer key comes.
type table struct {
	out   *bufio.Writer
	width int // of the terminal; 0: values are shown whole
	rows  [][3]string
	wide  [2]int // the first columns
}

// maxRows is how many rows wait until their columns are as wide as the longest of them needs.
const maxRows = 1000

func newTable(out io.Writer) *table {
	t := &table{out: bufio.NewWriter(out)}
	if isTerminal(out) {
		width, _, _ := term.GetSize(int(out.(*os.File).Fd()))
		t.width = cmp.Or(width, 80)
	}
	t.begin()
	return t
}

func (t *table) begin() { t.add("KEY", "INDEX", "VALUE") }

func (t *table) add(cells ...string) {
	row := [3]string(cells)
	for k := range t.wide {
		t.wide[k] = max(t.wide[k], utf8.RuneCountInString(row[k]))
	}
	if t.width > 0 {
		t.wide[0] = min(t.wide[0], t.width/2) // a long key must not hide the values of the others
	}
	t.rows = append(t.rows, row)
	if len(t.rows) == maxRows {
		_ = t.flush() // bufio.Writer returns the error again
	}
}

func (t *table) addEvent(e dbdb.Event) {
	value := printable(e.Value, t.width)
	switch {
	case e.Deleted:
		value = "(deleted)"
	case !utf8.ValidString(e.Value):
		value = fmt.Sprintf("(binary, %d B)", len(e.Value))
	}
	if e.TTL > 0 {
		value = fmt.Sprintf("(ttl %.0fs) %s", e.TTL.Seconds(), value)
	}
	t.add(printable(e.Key, 0), strconv.FormatUint(e.Index, 10), value)
}

func (t *table) flush() error {
	for _, row := range t.rows {
		line := fmt.Sprintf("%-*s  %-*s  %s", t.wide[0], row[0], t.wide[1], row[1], row[2])
		fmt.Fprintln(t.out, shorten(line, t.width))
	}
	t.rows = t.rows[:0]
	return t.out.Flush()
}

// printable quotes a text that a terminal would not show as it is. Of a text that is longer than
// a width, it returns a part.
func printable(s string, width int) string {
	if width > 0 && len(s) > utf8.UTFMax*width {
		s = strings.ToValidUTF8(s[:utf8.UTFMax*width], "")
	}
	hasControls := strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
	if s == "" || strings.TrimSpace(s) != s || hasControls || !utf8.ValidString(s) {
		return strconv.Quote(s)
	}
	return s
}

// shorten cuts a line that is longer than a width.
func shorten(line string, width int) string {
	if runes := []rune(line); width > 0 && len(runes) > width {
		return string(runes[:width-1]) + "…"
	}
	return line
}
