package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
)

// What blocked watches pin must be bounded in bytes: a second of heavy writes can exhaust a small node.
func TestHeavyWritesEndABlockedWatchSooner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		put(t, f, "x", "")
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			s.ServeHTTP(&unread{discard{http.Header{}}, time.NewTimer(time.Hour)}, httptest.NewRequest("GET", "/v1/kv?watch=true", nil))
		}()
		begin, value := time.Now(), strings.Repeat("v", kvstore.MaxValueBytes)
		for range 40 { // the history holds 16 of them
			time.Sleep(maxBatchPause)
			put(t, f, "x", value)
		}
		<-ended
		assert.Less(t, time.Since(begin), time.Second)
	})
}
