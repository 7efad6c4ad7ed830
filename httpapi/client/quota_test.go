package client_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
)

// This file tests writes that exceed the storage quota. onWrites applies its faults to a write's attempts in order, and
// repeats the last fault.
//
// A quota rejection normally ends the call with ErrRejected, which promises that the write had no effect. If an earlier
// attempt may have been applied, the client cannot make that promise, and keeps retrying.

var overQuota = respond(507, "quota_exceeded")

func TestQuotaRejectionIsFinal(t *testing.T) {
	retried := func(http.ResponseWriter, *http.Request, http.Handler) { t.Error("the write was retried") }
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(overQuota, retried))

		_, err := c.Set(t.Context(), "x", "1")

		assert.ErrorIs(t, err, client.ErrRejected)
	})
}

// The first attempt is so slow that the client hedges. The hedge is rejected before the first attempt fails with a 503.
func TestSlowerFailureDoesNotHideAQuotaRejection(t *testing.T) {
	slow := noLeaderAfter(2 * time.Second)
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(slow, overQuota))

		_, err := c.Set(t.Context(), "x", "1")

		assert.ErrorIs(t, err, client.ErrRejected)
	})
}

func TestQuotaRejectionDoesNotSettleAnEarlierAttempt(t *testing.T) {
	for name, faults := range map[string][]fault{
		"lost response":  {loseResponse, overQuota},
		"pending":        {freeze, overQuota},
		"507 of a proxy": {respond(507, "")},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := dialThrough(t, onWrites(faults...))

			_, err := c.Set(t.Context(), "x", "1")

			assert.ErrorIs(t, err, client.ErrOutcomeUnknown, name)
			assert.NotErrorIs(t, err, client.ErrRejected, name)
		})
	}
}

// The first attempt may itself have used up the quota that rejects the retry, so the client must keep retrying.
func TestWriteWithAnUnknownOutcomeOutlastsAQuotaRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, onWrites(loseResponse, overQuota, pass))

		_, err := c.Set(t.Context(), "x", "1")

		assert.NoError(t, err)
	})
}
