package run

import (
	"net/http"
	"testing"
	"testing/synctest"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestClientsThatHangAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := cluster.World{Nodes: 1, Pace: 1}
		v := cluster.NewVirtual(1, w, t.TempDir(), cluster.Output{})
		defer v.Close()
		r := New(t, v, Config{World: w})
		defer r.Stop()
		v.Start(0)
		const endlessWatch = "/v1/kv?watch=true"
		r.Exercise(map[string]func(*Env){
			history.TTLs:    func(r *Env) { r.NewHTTPClient("", "reader", 0, 0).Send(http.MethodGet, "/v1/status", "") },
			history.Watches: func(r *Env) { r.NewHTTPClient("", "watcher", 0, 0).Send(http.MethodGet, endlessWatch, "") },
			history.Locks: func(r *Env) {
				for range r.NewClient(0, &Link{}).Watch(r.Ctx, "") {
				}
			},
		}, func() {})

		violation := r.result.Violation(history.Progress)
		require.NotNil(t, violation)
		assert.Regexp(t, `did not finish.*: locks, watches$`, violation.Summary)
		require.Len(t, violation.Ops, 2)
		// The iterator is a closure of watch. Whether its name also has Watch depends on the release of Go.
		assert.Regexp(t, `[Ww]atch.*called at unfinished_test.go:\d+`, violation.Ops[0].Text)
		assert.Equal(t, "GET "+endlessWatch, violation.Ops[1].Text)
	})
}
