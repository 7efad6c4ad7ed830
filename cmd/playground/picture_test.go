package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/testkit"
)

// clients returns the text on the clients' cards, by their outcome.
func (v visitor) clients() map[string]string {
	v.t.Helper()
	return v.Value[map[string]string](`Object.fromEntries([...document.querySelectorAll('#ring .client')].map((client) =>
		[client.classList[1], [...client.querySelectorAll('text')].map((text) => text.textContent).join(', ')]))`)
}

func TestAWriteEndsInOneOfThreeOutcomes(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/5/cluster+5/timeout+n1/settle/cut+n1+n2+%7C+n3+n4+n5/timeout+n3/settle")
	v.click("#common [data-cmd='set n1 x=1']")
	v.click("#common [data-cmd='set n3 x=2']")
	v.click("[data-cmd=settle]")
	assert.Equal(t, map[string]string{
		"waiting":      "client: write x=1, waiting …",
		"acknowledged": "client: write x=2, ✓ acknowledged",
	}, v.clients())

	v.click("[data-server=n5] summary")
	v.click("[data-cmd='set n5 x=3']")
	v.click("[data-cmd=reconnect]")
	v.click("[data-cmd='heartbeat n3']")
	v.click("[data-cmd=settle]")
	assert.Equal(t, map[string]string{
		"unknown":      "client: write x=1, ? unknown, n1 stepped down",
		"acknowledged": "client: write x=2, ✓ acknowledged",
		"rejected":     "client: write x=3, ✕ rejected, n5 was not the leader",
	}, v.clients())
}

func TestARetryReplacesARejectedWrite(t *testing.T) {
	v := visit(t, serveHere(t)+"#free/6/cluster+3/timeout+n1/settle/set+n3+x=1/set+n1+x=2/set+n1+x=1/settle")
	assert.Equal(t, map[string]string{"acknowledged": "client: write x=1, ✓ acknowledged"}, v.clients())

	v.click("#back")
	v.click("#back")
	assert.Equal(t, map[string]string{
		"rejected": "client: write x=1, ✕ rejected, n3 was not the leader",
		"waiting":  "client: write x=2, waiting …",
	}, v.clients(), "a different write is no retry")
}

func TestDropAnInspectedMessage(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/3/cluster+5+random-timeouts+seed=10/run+25/set+n3+x=1/run+1")
	v.inspect("AppendEntries from n3 to n1")
	assert.Regexp(t, `(?s)term\s+2\s+leader’s term.*prevLogIndex\s+2.*entries\[\]\s+\[x=1\].*leaderCommit\s+2`, v.Text("#inspector table"))
	assert.False(t, v.sees(".link.cut"), "the click has not reached the link")

	v.click("#inspector [data-cmd^=drop]")
	assert.False(t, v.sees("#inspector"))
	v.click("#on")
	assert.Contains(t, v.Text("[data-server=n2] .log"), "x=1")
	assert.NotContains(t, v.Text("[data-server=n1] .log"), "x=1")
}

func TestLessonsDrawTimersWhereTheyDecide(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/01-a-majority-elects-a-leader")
	areLow := v.Value[[]bool]("[...document.querySelectorAll('.timer')].map((timer) => timer.matches('.low'))")
	assert.Equal(t, []bool{true, false, false}, areLow, "n1 is about to time out")
	v.click("#on")
	assert.False(t, v.sees(".timer"))
}

func TestOnAPhone(t *testing.T) {
	v := visit(t, serveHere(t)+"#run/1/cluster+5+random-timeouts+seed=10/run+25")
	v.Resize(390, 660)
	ring := v.Find("#ring")
	v.Find("#common [data-cmd='set n3 x=1']")
	assert.Equal(t, ring, v.Find("#ring"), "the write button is on the screen with the ring")

	touchAction := v.Value[string](`(() => {
		const ring = document.querySelector('#ring')
		for (const [type, clientY] of [['pointerdown', 100], ['pointermove', 250], ['pointerup', 380]]) {
			ring.dispatchEvent(new PointerEvent(type, { pointerType: 'touch', bubbles: true, clientX: 230, clientY }))
		}
		return getComputedStyle(ring).touchAction
	})()`)
	v.await()
	assert.Equal(t, "auto", touchAction, "a swipe scrolls")
	assert.False(t, v.sees(".link.cut"), "a swipe does not partition")

	assert.True(t, v.isOnScreen("#commentary li"), "the newest line is on the screen with the ring")
	v.checkHeaderFits()

	v.Run("location.hash = '#lessons/08-figure-8', scrollTo(0, 0)")
	v.Await("document.querySelector('#title').textContent === 'Figure 8'")
	assert.True(t, v.isOnScreen("#telling"))
	assert.True(t, v.isOnScreen("[data-server=n5] .log"), "the logs are on the screen with the story")

	v.follow(solvedPuzzle)
	v.checkHeaderFits()
	v.follow("#logs")
	v.Click("#fates a")
	v.awaitText("#telling", "These are your logs")
	v.checkHeaderFits()
}

// checkHeaderFits checks that the title is whole, and that nothing in the header is beyond the window's edge.
func (v visitor) checkHeaderFits() {
	v.t.Helper()
	for _, selector := range []string{"#title", "#stage header"} {
		hidden := v.Value[int]("((e) => e.scrollWidth - e.clientWidth)(document.querySelector('" + selector + "'))")
		assert.Zero(v.t, hidden, "%s: pixels of %s are cut off", v.Text("#title"), selector)
	}
}

// isOnScreen reports whether an element can be seen without scrolling.
func (v visitor) isOnScreen(selector string) bool {
	v.t.Helper()
	return v.Value[bool](`((e, { x, width, top, bottom } = e.getBoundingClientRect()) =>
		[top + 2, bottom - 2].every((y) => e.contains(document.elementFromPoint(x + width / 2, y))))(document.querySelector('` + selector + `'))`)
}

// Each line of a file has a link, and the state that its release showed for it.
func TestLinksOfEarlierReleasesReachTheSameState(t *testing.T) {
	for _, release := range []string{"1.0.0", "1.1.0", "1.2.0", "1.3.0", "1.5.0"} {
		t.Run(release, func(t *testing.T) { checkLinks(t, "testdata/links-"+release+".txt") })
	}
}

func checkLinks(t *testing.T, file string) {
	text := testkit.ReadFile(t, file)
	v := visit(t, serveHere(t)+"#free/0/cluster+3")
	for line := range strings.Lines(text) {
		link, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		got := v.Value[string](`import('./play.js').then(async ({ openAddress, play }) => {
			await openAddress("` + link + `")
			const { servers, way, cuts, clock } = play.film.steps[play.at]
			const states = servers.map((s) => s.role + '@' + s.term + ' log ' + s.log.map((e) => e.t) + ' commit ' + s.commit)
			return [...states, way.length + ' messages', cuts.length + ' cuts', clock + ' ticks'].join('; ')
		})`)
		assert.Equal(t, want, got, link)
	}
}

func TestFirstLessonsDrawNothingBeforeTheyExplainIt(t *testing.T) {
	words := []string{
		"entry", "leader", "follower", "message", "majority", "committed", "timer", "candidate", "term", "quorum", "heartbeat", "♥",
		"timeout", "config", "no-op", "applied", "memory", "index", "partition", "appendentries", "requestvote",
	}
	const drawn = `[
		...['#network', '#now', '#caption'].map((pane) => document.querySelector(pane).innerText),
		...[...document.querySelectorAll('#now [title]')].map((e) => e.title),
	].join(' ').toLowerCase()`
	v := visit(t, serveHere(t)+"#lessons/00")
	told := ""
	for v.Text("#title") != "One write" {
		told += strings.ToLower(v.Text("#telling"))
		picture := v.Value[string](drawn)
		for _, word := range words {
			isUnexplained := strings.Contains(picture, word) && !strings.Contains(told, word)
			assert.False(t, isUnexplained, "%s %s draws %q", v.Text("#title"), v.Text("#count"), word)
		}
		story := v.Find("#telling")
		assert.Less(t, v.Find("#now").Y-(story.Y+story.Height), 150.0, "the gap between the text and the logs")
		v.click("#on")
	}
	assert.Regexp(t, `1\s+term 1\s+config\s+2\s+term 2\s+no-op`, v.Text("[data-server=n1] .log"))
}

func TestLessonsDrawNoNameOfFigure2BeforeTheyExplainIt(t *testing.T) {
	names := []string{"currentTerm", "votedFor", "lastLogIndex", "lastLogTerm", "prevLogIndex", "prevLogTerm", "nextIndex", "matchIndex"}
	v := visit(t, serveHere(t)+"#lessons/01")
	told := ""
	for v.Text("#title") != "A power cut" {
		told += v.Text("#telling")
		logs := v.Text("#now")
		for _, name := range names {
			isUnexplained := strings.Contains(logs, name) && !strings.Contains(told, name)
			assert.False(t, isUnexplained, "%s %s draws %q", v.Text("#title"), v.Text("#count"), name)
		}
		v.click("#on")
	}
	for _, name := range append(names, "RequestVote", "leaderCommit") {
		assert.Contains(t, told, name)
	}
}

func TestOnALaptopTheFirstLessonsGiveTheirTextMoreRoomThanTheirLogs(t *testing.T) {
	v := visit(t, serveHere(t)+"#lessons/01-a-majority-elects-a-leader")
	v.Resize(1366, 768)

	next, text := v.Find("#on"), v.Find("#telling p")

	assert.GreaterOrEqual(t, text.Y-(next.Y+next.Height), 16.0, "the gap below the buttons")
	assert.Greater(t, v.Find("#story").Height, v.Find("#now").Height)
	assert.True(t, v.isOnScreen("#servers"))
}

func TestFreePlayHasTheLayoutOfTheLessons(t *testing.T) {
	address := serveHere(t)
	for _, servers := range []string{"3", "7"} {
		v := visit(t, address+"#free/2/cluster+"+servers+"/timeout+n1/settle")
		pixels := v.Value[float64]("parseFloat(getComputedStyle(document.querySelector('.cell small')).fontSize)")

		assert.GreaterOrEqual(t, pixels, 15.0, "the type of an entry's term")
		assert.Less(t, v.Find("#now").Y, 300.0, "the logs follow the text")
		assert.True(t, v.isOnScreen("#servers"))
	}
}
