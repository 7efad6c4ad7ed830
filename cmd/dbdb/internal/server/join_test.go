package server

import (
	"testing"

	"dbdb/kvstore/api"

	"github.com/stretchr/testify/assert"
)

func TestOnlyASuggestedRemovalGetsFlags(t *testing.T) {
	for name, c := range map[string]struct{ code, command, detail, want string }{
		"any wording":   {api.NameTaken.Code, "evict n2", "Run evict n2 first", "Run evict n2 --http a first"},
		"older release": {api.WouldLoseQuorum.Code, "", "Run: dbdb members remove n2", "Run: dbdb members remove n2 --http a"},
		"no suggestion": {api.NameTaken.Code, "", "n2 is running", "n2 is running"},
		"other code":    {api.InvalidJoiner.Code, "", "dbdb members remove is no ID", "dbdb members remove is no ID"},
	} {
		p := api.Problem{Code: c.code, Command: c.command, Detail: c.detail}
		completeRemovalCommand(&p, " --http a")
		assert.Equal(t, c.want, p.Detail, name)
	}
}
