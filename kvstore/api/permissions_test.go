package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

const (
	combiningAccent = "\u0301"
	redHeart        = "\u2764\ufe0f" // a symbol, followed by a combining mark
)

func TestPermissionEndsAtABoundary(t *testing.T) {
	for _, tc := range []struct {
		granted, name           string
		coversKey, coversPrefix bool
	}{
		{granted: "user/1", name: "user/1", coversKey: true},
		{granted: "user/1", name: "user/1/", coversKey: true, coversPrefix: true},
		{granted: "user/1", name: "user/1/name", coversKey: true, coversPrefix: true},
		{granted: "user/1", name: "user/10"},
		{granted: "user/1", name: "user/1-old"},
		{granted: "user/1", name: "user/"},
		{granted: "team-a", name: "team-ab/x"},
		{granted: "café", name: "cafés"},
		{granted: "cafe" + combiningAccent, name: "cafe" + combiningAccent + "s"},
		{granted: "東京", name: "東京都"},
		{granted: "user/", name: "user"},
		{granted: "user/", name: "user/", coversKey: true, coversPrefix: true},
		{granted: "user/", name: "user/10", coversKey: true, coversPrefix: true},
		{granted: "app:", name: "app:x", coversKey: true, coversPrefix: true},
		{granted: "app_", name: "app_x", coversKey: true, coversPrefix: true},
		{granted: redHeart, name: redHeart + "x", coversKey: true, coversPrefix: true},
		{granted: "", name: "", coversKey: true, coversPrefix: true},
		{granted: "", name: "x", coversKey: true, coversPrefix: true},
	} {
		reader := Permissions{Read: []string{tc.granted}}
		writer := Permissions{Write: []string{tc.granted}}

		assert.Equal(t, tc.coversKey, reader.CanRead(tc.name), "%+v", tc)
		assert.Equal(t, tc.coversKey, writer.CanWrite(tc.name), "%+v", tc)
		assert.Equal(t, tc.coversPrefix, reader.CanReadAll(tc.name), "%+v", tc)
		assert.Equal(t, tc.coversPrefix, writer.CanWriteAll(tc.name), "%+v", tc)
	}
}

func TestCoveringPrefixAllowsTheScan(t *testing.T) {
	for prefix, want := range map[string]string{
		"":                               "",
		"app":                            "",
		"user/":                          "user/",
		"user/10":                        "user/",
		"team-ä":                         "team-",
		"a/cafe" + combiningAccent + "s": "a/",
		redHeart + "x":                   redHeart,
	} {
		covering := CoveringPrefix(prefix)

		assert.Equal(t, want, covering)
		p := Permissions{Read: []string{covering}}
		assert.True(t, p.CanReadAll(prefix), prefix)
	}
}
