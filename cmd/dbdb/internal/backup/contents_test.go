package backup

import (
	"strings"
	"testing"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests which files may become a cluster. The tests of dbdb import cover the Reader.

const (
	ada    = `{"key":"user/1","value":"Ada","index":8}` + "\n"
	grace  = `{"key":"user/2","value":"Grace","index":9}` + "\n"
	marker = `{"index":9,"since":"3f2a61d0-9","prefix":"","keyCount":2,"keyChecksum":4001703599}` + "\n"
	// curlMarker has no manifest, so it fits any keys.
	curlMarker = `{"index":9,"since":"3f2a61d0-9"}` + "\n"
)

func readWhole(text string) (*Contents, error) {
	c, err := ReadAll(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	if c.Damage != nil {
		return nil, c.Damage
	}
	return c, c.CheckRestorable()
}

func TestWholeBackupsInEveryLayout(t *testing.T) {
	want := []kvstore.Entry{{Key: "user/1", Value: "Ada", Index: 8}, {Key: "user/2", Value: "Grace", Index: 9}}
	for name, text := range map[string]string{
		"export":      ada + grace + marker,
		"curl":        ada + grace + curlMarker,
		"no count":    ada + grace + `{"index":9,"since":"3f2a61d0-9","prefix":""}`,
		"stale":       ada + grace + strings.Replace(marker, "}", `,"stale":true}`, 1),
		"reordered":   grace + ada + marker,
		"Notepad":     "\ufeff" + strings.ReplaceAll(ada+grace+marker, "\n", "\r\n"),
		"jq -s":       "[" + ada + "," + grace + "," + marker + "]",
		"with floats": strings.ReplaceAll(ada+grace+marker, ":9", ":9.0"),
	} {
		c, err := readWhole(text)

		require.NoError(t, err, name)
		assert.Equal(t, want, c.Entries, name)
	}
}

func TestValuesAreDecodedExactly(t *testing.T) {
	for fields, want := range map[string]string{
		`"value":""`:                   "",
		`"base64":"/wA="`:              "\xff\x00",
		`"value":"\"\n\ud83d\ude00"`:   "\"\n😀",
		`"value":"\uFFFD` + "\ufffd\"": "\ufffd\ufffd",
	} {
		c, err := readWhole(`{"key":"a","index":1,` + fields + "}" + curlMarker)

		require.NoError(t, err, fields)
		assert.Equal(t, want, c.Entries[0].Value)
	}
}

func TestIncompleteOrDamagedFilesAreNotWhole(t *testing.T) {
	with := func(fields string) string { return `{"key":"a",` + fields + "}" + curlMarker }
	cases := []struct{ text, message string }{
		{"", "the input is empty"},
		{ada + grace, "the backup is incomplete"},
		{ada + grace + marker[:20], "line 3 is not valid JSON"},
		{ada + `{"index":9,"since":"3f2a61d0-9","more":true}`, "the backup is incomplete"},
		{ada + curlMarker + grace + curlMarker, "several backups or pages"},
		{grace + marker, "key count is 1"},
		{ada + strings.Replace(grace, "/2", "/3", 1) + marker, "renamed"},
		{ada + ada + marker, `"user/1" is on several lines`},
		{ada + `{"since":"c-9","prefix":"user/"}`, `only the keys that begin with "user/"`},
		{ada + `{"since":"c-9","prefix":"","originalPrefix":"YS8="}`, `only the keys that begin with "a/"`},
		{`{"since":"c-x"}`, `"since" in its last line is damaged`},
		{`{"since":"c-18446744073709551615"}`, `"since" in its last line is damaged`},
		{with(`"value":"1"`), `"a" has no index from 1 to 9`},
		{with(`"value":"1","index":10`), `"a" has no index from 1 to 9`},
		{with(`"value":1,"index":1`), `line 1: "value" must be a JSON string`},
		{with(`"value":"\ud800","index":1`), "surrogate"},
		{with(`"value":"1","index":1,"expires":5`), `line 1: the field "expires" is unknown`},
		{with(`"base64":"?","index":1`), "base64"},
		{with(`"value":"1","base64":"MQ==","index":1`), "either"},
		{with(`"value":"1","index":1,"ttl":86401`), `"ttl" must be`},
		{with(`"value":"` + strings.Repeat("x", kvstore.MaxValueBytes+1) + `","index":1`), "value is larger"},
		{`{"key":"","value":"1","index":1}` + curlMarker, "empty key"},
		{with(`"backup":{"value":"1"},"current":null,"cluster":"c"`), "comes from dbdb diff"},
	}
	for _, tc := range cases {
		_, err := readWhole(tc.text)

		assert.ErrorContains(t, err, tc.message)
	}
}
