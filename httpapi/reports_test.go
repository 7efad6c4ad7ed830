package httpapi

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// beginReports requests reports at once, and sends none of them. It returns how many copies are in memory.
func beginReports(t *testing.T, s *Server, count int) int {
	var mu sync.Mutex
	copies := map[*byte]bool{}
	var clients sync.WaitGroup
	for range count {
		clients.Go(func() {
			report, err := s.reports.begin(t.Context(), s.cluster)
			assert.NoError(t, err)
			mu.Lock()
			defer mu.Unlock()
			copies[&report[0]] = true
		})
	}
	clients.Wait()
	return len(copies)
}

func TestClientsThatDoNotReadShareAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leaderServer(t)
		begin := time.Now()
		assert.LessOrEqual(t, beginReports(t, s, 1000), maxPromptReports+1)
		assert.LessOrEqual(t, time.Since(begin), reportInterval)
	})
}

func TestSharedReportIsNewerThanItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := leaderServer(t)
		beginReports(t, s, maxPromptReports)
		f.Change(func(i *cluster.Info) { i.State, i.Leader = raft.Follower, "" })
		report, err := s.reports.begin(t.Context(), s.cluster)
		require.NoError(t, err)
		assert.Contains(t, string(report), `"state":"follower"`)
	})
}
