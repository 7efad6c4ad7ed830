package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"dbdb/tests/testkit"
	"dbdb/tests/testkit/browser"

	"github.com/stretchr/testify/assert"
)

// An operator has the leader's page open when the leader dies, looks at another node, and starts the dead
// one again.
func TestPageTellsWhoLedAndWhoLeads(t *testing.T) {
	servers := startCluster(t, 3)
	old := leaderOf(t, servers)
	before := browser.Open(t, old.page())
	before.Await(`document.querySelector('#summary').textContent === 'The cluster serves. One node may fail.'`)
	for _, s := range without(servers, old) {
		testkit.Eventually(t, s.name+" has seen it lead", func() bool { return slices.Contains(s.report().states(old), "leader") })
	}

	old.kill()
	before.Await(`document.querySelector('#summary').textContent.includes('is unreachable')`)
	next := leaderOf(t, without(servers, old))
	other := without(servers, old, next)[0]
	before.Await(fmt.Sprintf(`document.querySelector('#about a[href="//%s/"]')`, other.address()))

	after := browser.Open(t, other.page())
	after.Await(fmt.Sprintf(`document.querySelector('#about')?.textContent.startsWith('leader %s since')`, next.name))
	after.Await(fmt.Sprintf(`document.querySelector('#node-%s .state').textContent.startsWith('downunreachable since')`, old.name))
	takeover := next.name + ` leads term \d+, \d+\.\d\d s after last contact with ` + old.name
	after.Await(fmt.Sprintf(`/%s/.test(document.querySelector('#story').textContent)`, takeover))
	after.Await(fmt.Sprintf(`/leader in term .*; %[1]s: down/.test(document.querySelector('#node-%[1]s .lane').ariaLabel)`, old.name))
	after.Await(`/make playground REPORT=/.test(document.querySelector('#story .matters details').textContent)`)
	after.CheckAccess()

	old.start()
	before.Await(`document.querySelector('#summary').textContent === 'The cluster serves. One node may fail.'`)
	for _, problem := range before.Problems() {
		assert.Contains(t, problem, "ERR_CONNECTION_REFUSED", "only that the node was down")
	}
}

func TestPageScalesTheTimelineToAShortHistory(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	p := browser.Open(t, s.page())
	p.Await(`document.querySelector('.lane .leader')?.getBBox().width > document.querySelector('#axis').clientWidth / 3`)
}

// page is the address that a person enters.
func (s *server) page() string { return "http://" + s.address() + "/" }

// Keys and values come from anyone who can write. What they contain is text for the page.
func TestPageShowsMarkupAsText(t *testing.T) {
	s := startSingleNode(t)
	key, value := `<script>document.title = "key"</script>`, `</textarea><img src="/" onerror="document.title = 'value'">`
	s.set(key, value)

	p := browser.Open(t, s.page())
	p.Await(`document.querySelector('#node-node1')`) // its row moves the list down, which would make a click miss
	p.Await(`document.querySelector('#list button')`)
	assert.Equal(t, key, p.Text("#list button span"))
	assert.Equal(t, value, p.Text("#list button span + span"))
	p.Click("#list button")
	p.Await(`document.querySelector('#editor').open`)
	shown := p.Value[string](`document.querySelector('#value').value`)
	assert.Equal(t, value, shown)
	title := p.Value[string](`document.title`)
	assert.Contains(t, title, "The cluster serves")

	p.Type(" changed")
	p.Click("#save")
	p.Await(fmt.Sprintf(`document.querySelector('#list button span + span')?.textContent === %q`, value+" changed"))
}

// Otherwise a change by hand would make it permanent.
func TestPageKeepsTheTTLOfAKey(t *testing.T) {
	s := startSingleNode(t)
	s.expect(204, "PUT", "/v1/kv/worker%2F7?ttl=30", "10.0.0.7")
	p := browser.Open(t, s.page())
	p.Await(`document.querySelector('#node-node1')`) // its row moves the list down, which would make a click miss
	p.Await(`document.querySelector('#list button')`)
	p.Click("#list button")
	p.Await(`document.querySelector('#expires').textContent === 'This key expires unless it is set or renewed within its TTL of 30 s.'`)
	p.Type("0")
	p.Click("#save")
	p.Await(`document.querySelector('#list button span + span').textContent === '10.0.0.70'`)
	_, list := s.call("GET", "/v1/kv", "")
	assert.Contains(t, list, `"value":"10.0.0.70","index":5,"ttl":30}`)
}

func TestPageMarksKeysAsStaleWithoutAQuorum(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 2)
	servers[0].set("x", "1")
	servers[1].kill()
	p := browser.Open(t, servers[0].page())
	p.Await(`document.querySelector('#list-error').textContent.includes('may be stale')`)
	assert.Equal(t, "x", p.Text("#list button span"))
	servers[1].start()
	p.Await(`document.querySelector('#list-error').textContent === ''`)
	for _, problem := range p.Problems() {
		assert.Contains(t, problem, "status of 503")
	}
}

// startUnderPath starts three nodes behind nginx, and returns the URL of their path, without the final slash.
func startUnderPath(t *testing.T) (url string, servers []*server) {
	needsFastMachine(t)
	servers = newCluster(t, 3)
	port := freePorts(1)[0]
	for _, s := range servers {
		s.args = append(s.args, "--page-host", fmt.Sprint("127.0.0.1:", port))
	}
	startAll(servers)
	return nginxUnderPath(t, port, servers), servers
}

func TestPageUnderAPathLoadsAtEachOfItsURLs(t *testing.T) {
	t.Parallel()
	url, servers := startUnderPath(t)
	servers[0].set("x", "1")
	for name, page := range map[string]string{
		"with the slash":    url + "/",
		"without the slash": url,
		"with a query":      url + "/?from=a/b#c/d",
		"with a token":      strings.Replace(url, "//", "//x:token@", 1) + "/",
		"as a file":         url + "/page/index.html",
		"without the proxy": servers[0].page() + "page/index.html",
	} {
		t.Run(name, func(t *testing.T) {
			p := browser.Open(t, page) // It fails the test if a file does not load.
			p.Await(`document.querySelector('#summary').textContent.startsWith('The cluster serves.')`)
			p.Await(`document.querySelector('#list button span')?.textContent === 'x'`)
		})
	}
}

func TestPageUnderAPathEditsAKey(t *testing.T) {
	t.Parallel()
	url, servers := startUnderPath(t)
	servers[0].set("a//b", "old")
	p := browser.Open(t, url+"/")
	p.Await(`document.querySelector('#node-node1')`)
	p.Await(`document.querySelector('#list button')`)
	p.Picture("serving.png")
	p.Activate("#list button") // Until all new nodes have polled each other, the summary may wrap and move the list.
	p.Await(`document.querySelector('#editor').open`)
	p.Type(" and new")
	p.Picture("editor.png")
	p.Click("#save")
	p.Await(`document.querySelector('#list button span + span').textContent === 'old and new'`)
}

// The command line takes no path, so the proxy's address would be useless to it.
func TestPageUnderAPathGivesCommandsANodesAddress(t *testing.T) {
	t.Parallel()
	url, servers := startUnderPath(t)
	p := browser.Open(t, url+"/")
	old := leaderOf(t, servers)
	for _, s := range without(servers, old) { // A replay needs the previous election too.
		testkit.Eventually(t, s.name+" has seen it lead", func() bool { return slices.Contains(s.report().states(old), "leader") })
	}
	old.stop()
	p.Await(`document.querySelector('#story pre')`)
	address := p.Value[string](`document.querySelector('#story pre').textContent.match(/--http (\S+)/)[1]`)
	assert.Contains(t, addresses(servers), address)
	p.Click("#story summary")
	p.Picture("election.png")
}

// The proxy's path names no particular node, so a link must bypass the proxy.
func TestPageUnderAPathLinksToTheNodesWhenNoneResponds(t *testing.T) {
	t.Parallel()
	url, servers := startUnderPath(t)
	p := browser.Open(t, url+"/")
	p.Await(`document.querySelector('#node-node3')`)
	for _, s := range servers {
		s.kill()
	}
	p.Await(`document.querySelector('#summary').textContent.includes('is unreachable. Try')`)
	linked := p.Value[string](`document.querySelector('#about a').host`)
	assert.Contains(t, addresses(servers), linked)
	p.Picture("unreachable.png")
	p.Visit("about:blank") // Otherwise the page would keep polling, and report more problems.
	for _, problem := range p.Problems() {
		assert.Contains(t, problem, url+"/v1/", "only requests to the nodes have failed")
	}
}
