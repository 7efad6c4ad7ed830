package client

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sort"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
)

// values reads JSON values: one a line, as export prints them, or as jq and editors write them again, on
// several lines or in a list.
type values struct {
	in     *json.Decoder
	inList bool
	line   int // on which the last value began

	passed int64        // bytes, up to the end of the last value
	lines  int          // which ended there
	text   bytes.Buffer // what the decoder has read after that
	opened string       // JSON that puts a new decoder into the state in which text begins
}

func newValues(in io.Reader) (*values, error) {
	text := bufio.NewReader(in)
	start, _ := text.Peek(4) // the decoder returns an error again
	if err := cli.CheckText(start); err != nil {
		return nil, err
	}
	_, _ = text.Discard(len(start) - len(bytes.TrimPrefix(start, []byte(cli.Mark))))
	v := &values{}
	v.in = json.NewDecoder(io.TeeReader(text, &v.text))
	return v, nil
}

// next reads a value. At the end it returns io.EOF.
func (v *values) next(to any) error {
	for {
		more := v.in.More()
		begins := !v.inList && bytes.HasPrefix(bytes.TrimSpace(v.text.Bytes()), []byte("["))
		if !begins && (more || !v.inList) {
			break
		}
		_, err := v.in.Token() // the begin or the end of a list
		if err != nil {
			return v.explain(err)
		}
		v.opened = ""
		if begins {
			v.opened = "["
		}
		v.advance()
		v.inList = begins
	}
	err := v.in.Decode(to)
	if _, isType := errors.AsType[*json.UnmarshalTypeError](err); isType {
		return errNoKey(v.advance())
	}
	if err != nil {
		return v.explain(err)
	}
	if v.inList {
		v.opened = "[{}"
	}
	v.line = v.advance()
	return nil
}

// advance moves to the decoder's offset, and returns the line on which the decoded value starts.
func (v *values) advance() (line int) {
	text := v.text.Next(int(v.in.InputOffset() - v.passed))
	value := bytes.TrimLeft(text, ", \t\r\n")
	line = v.lineAfter(text[:len(text)-len(value)])
	v.passed += int64(len(text))
	v.lines += bytes.Count(text, []byte("\n"))
	return line
}

// lineAfter is the line on which a part of the text ends.
func (v *values) lineAfter(text []byte) int { return 1 + v.lines + bytes.Count(text, []byte("\n")) }

// explain names the line of an error. The texts and offsets of encoding/json's errors differ between versions
// of Go, so explain searches for the first byte that a decoder rejects.
func (v *values) explain(err error) error {
	isTruncated := err == io.ErrUnexpectedEOF || (err == io.EOF && v.inList)
	if !isTruncated && !isSyntaxError(err) {
		return err
	}
	text := append([]byte(v.opened), v.text.Bytes()...)
	at := sort.Search(len(text), func(last int) bool {
		return isSyntaxError(json.NewDecoder(bytes.NewReader(text[:last+1])).Decode(new(json.RawMessage)))
	})
	if at == len(text) {
		err = errors.New("unexpected end of JSON input")
	} else if r, _ := utf8.DecodeRune(text[at:]); r >= utf8.RuneSelf { // err may have only its first byte
		err = fmt.Errorf("invalid character %q", r)
	}
	return fmt.Errorf("line %d is not valid JSON: %w", v.lineAfter(text[:at]), err)
}

func isSyntaxError(err error) bool { return errors.As(err, new(*json.SyntaxError)) }
