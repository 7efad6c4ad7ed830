package backup

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"
)

// This file rejects the fields that an import would ignore. Such a field may say that the key has expired, or that its
// value is encoded. A marker may have any field, so that a later release can add some.

// These lists have every field that a release or its manual has written. So no name may ever leave them.
var (
	// dbdb get -o json repeats the value in "data". The manual once had jq add a key's current value as "now".
	keyFields = []string{"key", "value", "base64", "index", "ttl", "data", "now"}
	// A line of dbdb diff has the value to store inside "backup".
	diffFields   = []string{"key", "backup", "current", "cluster"}
	backupFields = []string{"value", "base64", "index"}
)

// fieldChecker reads the names in JSON objects, which encoding/json does not reveal. It reuses its memory.
type fieldChecker struct {
	input   bytes.Buffer
	decoder jsontext.Decoder
}

// checkLine checks the fields of a key's line, whose JSON is text.
func (c *fieldChecker) checkLine(o *object, text []byte) error {
	if !o.difference.isPresent() {
		return c.check(text, keyFields)
	}
	if err := c.check(text, diffFields); err != nil {
		return err
	}
	return c.check(o.Backup, backupFields)
}

// check returns an error if an object has an unknown field, or repeats a field. It ignores the case of names, as
// encoding/json does, so "TTL" repeats "ttl".
func (c *fieldChecker) check(text []byte, known []string) error {
	c.input = *bytes.NewBuffer(text)
	// Malformed strings are reported elsewhere.
	c.decoder.Reset(&c.input, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if _, err := c.decoder.ReadToken(); err != nil { // This reads the opening brace.
		return err
	}
	var seen uint // Bit k stands for known[k].
	for c.decoder.PeekKind() == '"' {
		token, err := c.decoder.ReadToken()
		if err != nil {
			return err
		}
		name := token.String()
		k := slices.IndexFunc(known, func(field string) bool { return strings.EqualFold(field, name) })
		switch {
		case k < 0:
			return fmt.Errorf("the field %.64q is unknown here, and may change the record's meaning, as an expiry or an encoding would. "+
				"Find out what it means, and convert the records", name)
		case seen&(1<<k) != 0:
			return fmt.Errorf("the field %q occurs twice", known[k])
		}
		seen |= 1 << k
		if err := c.decoder.SkipValue(); err != nil {
			return err
		}
	}
	return nil
}
