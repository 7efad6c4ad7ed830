package run

import (
	"testing"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/cluster"

	"github.com/stretchr/testify/assert"
)

func TestRejectionIsA4xxThatTheRunDoesNotExplain(t *testing.T) {
	c := HTTPClient{Env: &Env{World: cluster.World{Quota: 1 << 20}}}
	isRejection := func(p api.Problem) bool {
		return c.IsRejection(Response{Status: p.Status, Body: `{"code":"` + p.Code + `"}`})
	}
	ofNewOperation := api.NewProblem(409, "not_a_number", "Not a number")

	for _, p := range []api.Problem{api.ConditionFailed, api.UnknownKey, ofNewOperation} {
		assert.True(t, isRejection(p), p.Code)
	}
	for _, p := range []api.Problem{api.QuotaExceeded, api.Busy, api.NoLeader, api.OutcomeUnknown, api.Internal} {
		assert.False(t, isRejection(p), p.Code)
	}
}
