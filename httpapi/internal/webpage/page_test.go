package webpage

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"dbdb/tests/testkit/browser"

	"github.com/stretchr/testify/assert"
)

// report has two nodes: first node1 led, and node2 leads now. %s is a new event.
const report = `{"summary": {"text": "The cluster serves.", "level": "good"}, "name": "node2", "leader": "node2", "term": 3,
	"keys": 0, "from": 1000, "to": 1599, "requests": [], "nodes": [
		{"name": "node1", "role": "voter", "httpAddr": "localhost:8221", "answers": true, "status": {"cluster": "c", "lastIndex": 9, "state": "follower", "leader": "node2"},
			"lane": [{"from": 1000, "to": 1590, "state": "leader", "term": 2}, {"from": 1591, "to": 1599, "state": "follower", "term": 3}]},
		{"name": "node2", "role": "voter", "httpAddr": "localhost:8222", "answers": true, "status": {"cluster": "c", "lastIndex": 9, "state": "leader", "leader": "node2"},
			"lane": [{"from": 1000, "to": 1590, "state": "follower", "term": 2}, {"from": 1591, "to": 1599, "state": "leader", "term": 3}]}],
	"events": [%s {"at": 1591000000, "node": "node2", "text": "node2 leads term 3", "rule": "Candidates 2, §5.2"},
		{"at": 1000000000, "node": "node1", "text": "node1 leads term 2", "rule": "Candidates 2, §5.2"}]}`

// openPage opens the web UI on a server that responds with currentReport.
func openPage(t *testing.T, currentReport func() string) *browser.Page {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/cluster":
			fmt.Fprint(w, currentReport())
		case "/v1/kv":
			w.Header().Set("Content-Type", "application/x-ndjson")
			fmt.Fprintln(w, `{"more": false}`)
		default:
			body, contentType, _ := File(r)
			w.Header().Set("Content-Type", contentType)
			_, _ = w.Write(body)
		}
	}))
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL)
	p.Await(`document.querySelector('#node-node1 text')`)
	return p
}

func TestTimelineSpansTheHistory(t *testing.T) {
	for _, seconds := range []int{15, 90, 600} {
		t.Run(fmt.Sprint(seconds, "s"), func(t *testing.T) {
			p := openPage(t, func() string {
				return strings.ReplaceAll(fmt.Sprintf(report, ""), `[{"from": 1000`, fmt.Sprintf(`[{"from": %d`, 1600-seconds))
			})
			share := p.Value[float64](`document.querySelector('#node-node2 .leader').getBBox().width / document.querySelector('#axis').clientWidth`)
			assert.InDelta(t, 9/float64(seconds), share, 0.001, "node2 has been the leader for 9 s")
			ticks := p.Value[int](`new Set([...document.querySelectorAll('#axis text')].map((e) => e.textContent)).size`)
			assert.InDelta(t, 5, ticks, 3, "distinct axis labels")
		})
	}
}

func TestPageOfAnElection(t *testing.T) {
	var event atomic.Value
	event.Store("")
	p := openPage(t, func() string { return fmt.Sprintf(report, event.Load()) })
	labels := p.Value[[]string](`[...document.querySelectorAll('.lane text')].map((e) => e.textContent)`)
	assert.Equal(t, []string{"led term 2", "leader, term 3"}, labels)

	p.Click("#story summary")
	event.Store(`{"at": 1599000000, "node": "node2", "text": "node1 is reachable"},`)
	p.Await(`document.querySelector('#story li').textContent.includes('node1 is reachable')`)
	assert.Contains(t, p.Text("#story [open]"), "make playground", "who copies the commands still sees them")
	focused := p.Value[string](`document.activeElement.textContent`)
	assert.Equal(t, "replay this election", focused, "the focus after a new event")

	p.Resize(390, 844)
	cut := p.Value[[]string](`[...document.querySelectorAll('.address, #story pre')].filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.textContent)`)
	assert.Empty(t, cut, "cut off on a phone")
}

func TestPageIsLegibleInEachTheme(t *testing.T) {
	p := openPage(t, func() string { return fmt.Sprintf(report, "") })
	p.CheckAccess()
	p.CheckForcedColors("#summary::before")
}

func TestPhonesLeaveKeysAndValuesAsTyped(t *testing.T) {
	p := openPage(t, func() string { return fmt.Sprintf(report, "") })
	corrected := p.Value[[]string](`[...document.querySelectorAll('input, textarea')]
		.filter((e) => !e.matches('[autocapitalize=off][autocorrect=off][spellcheck=false]')).map((e) => e.id)`)
	assert.Empty(t, corrected)
}

// A node without a quorum cannot tell whether the others are down, or its own link is.
func TestCutOffNodeCallsTheOthersUnreachable(t *testing.T) {
	p := openPage(t, func() string {
		return strings.Replace(fmt.Sprintf(report, ""), `"answers": true`, `"answers": false`, 1)
	})
	labels := p.Value[[]string](`[...document.querySelectorAll('#node-node1 .state > :first-child')]
		.filter((e) => e.scrollWidth <= e.clientWidth).map((e) => e.textContent)`)
	assert.Equal(t, []string{"unreachable"}, labels, "the label, if it fits into its column")
}

func TestLeadersRowCountsThePeersThatTheLeaderReaches(t *testing.T) {
	p := openPage(t, func() string {
		const leads = `"state": "leader", "leader": "node2"`
		return strings.Replace(fmt.Sprintf(report, ""), leads, leads+`, "members": [{"name": "node1", "reachable": false}]`, 1)
	})
	assert.Contains(t, p.Text("#node-node2"), "0 of 1 peers reachable")
}

func TestNodeThatIsReplayingItsLogShowsNoFigures(t *testing.T) {
	p := openPage(t, func() string {
		return strings.Replace(fmt.Sprintf(report, ""), `"keys": 0`, `"keys": 0, "replaying": true`, 1)
	})
	assert.Contains(t, p.Text("#about"), "log not applied yet")
	assert.NotContains(t, p.Text("#about"), "0 keys")
	p.Picture("replaying.png")
}
