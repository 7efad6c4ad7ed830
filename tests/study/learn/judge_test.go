package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"dbdb/tests/study/learn/lab"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// variant is a solution in testdata/solutions. Its title is "EXERCISE right NAME", or
// "EXERCISE wrong NAME: PATTERN" with a regular expression that the verdict must match.
type variant struct {
	*exercise
	title, pattern string
	number         int
}

func (v variant) job(schedules int) lab.Job {
	return lab.Job{Solutions: lab.Solutions{v.name: v.number}, Cases: true, Schedules: schedules, Chapter: v.chapter.number}
}

func loadVariants(t *testing.T) (all []variant, bodies map[*exercise][]string) {
	bodies = map[*exercise][]string{}
	add := func(e *exercise, title, pattern, body string) {
		bodies[e] = append(bodies[e], body)
		all = append(all, variant{e, title, pattern, yours + len(bodies[e])})
	}
	paths, _ := filepath.Glob("tests/study/learn/testdata/solutions/*.txt")
	for _, path := range paths {
		for _, s := range sections(read(t, path))[1:] {
			title, pattern, _ := strings.Cut(s.title, ": ")
			words := strings.Fields(title)
			require.Equal(t, words[1] == "wrong", pattern != "", s.title)
			add(named(t, words[0]), title, pattern, s.text)
		}
	}
	for _, e := range exercises {
		add(e, e.name+" wrong empty", "because", e.empty.body())
	}
	return all, bodies
}

func TestEachChapterHasVariants(t *testing.T) {
	all, _ := loadVariants(t)
	for _, c := range chapters {
		for _, e := range c.exercises {
			right, wrong := 0, 0
			for _, v := range all {
				if v.exercise == e && v.pattern == "" {
					right++
				} else if v.exercise == e {
					wrong++
				}
			}
			assert.True(t, right >= 1 && wrong >= 3, "%s has %d right and %d wrong solutions", e.name, right, wrong)
		}
	}
}

// withSolutions returns a workbook whose raft/exercises.go exists only in memory.
func withSolutions(t *testing.T, text string) *workbook {
	w := shippedWorkbook(t)
	w.own[ownFile] = parse(ownFile, "package raft\n"+text)
	return w
}

// oneLine undoes the line breaks of a verdict.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// The subtests share a judge, as its first build takes most of the time.
func TestJudge(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the core")
	}
	j, err := newJudge(t.Context())
	require.NoError(t, err)
	defer j.close()
	variants, bodies := loadVariants(t)
	require.NoError(t, j.compile(shippedWorkbook(t), nil))
	base := j.archives[runnerPackage]
	require.NoError(t, j.compile(shippedWorkbook(t), bodies))
	assert.Equal(t, base, j.archives[runnerPackage], "other bodies need no full build")
	find := func(title string) variant {
		for _, v := range variants {
			if v.title == title {
				return v
			}
		}
		t.Fatalf("no variant %q", title)
		return variant{}
	}
	t.Run("variants", func(t *testing.T) { testVariants(t, j, variants) })
	t.Run("clusters", func(t *testing.T) { testClusters(t, j, find) })
	t.Run("accidents", func(t *testing.T) { testAccidents(t, j) })
	assert.Equal(t, base, j.archives[runnerPackage], "nor do helper functions and common imports")
	t.Run("grades", func(t *testing.T) { testGrades(t, j) })
	t.Run("a mistake that shows only once", func(t *testing.T) { testRareMistake(t, j) })
	t.Run("together", func(t *testing.T) { testTogether(t, j) })
}

func testVariants(t *testing.T, j *judge, variants []variant) {
	schedules := 0
	if *allFlag {
		schedules = quickSchedules
	}
	for _, v := range variants {
		t.Run(v.title, func(t *testing.T) {
			t.Parallel()
			found, err := j.run(v.job(schedules))
			require.NoError(t, err)
			verdict := ""
			if found != nil {
				verdict = describe(found, v.chapter.number)
			}
			if t.Log("\n" + verdict); v.pattern == "" {
				assert.Nil(t, found)
				return
			}
			assert.Regexp(t, v.pattern, oneLine(verdict))
			for line := range strings.Lines(verdict) {
				assert.LessOrEqual(t, utf8.RuneCountInString(line), 101, line)
			}
		})
	}
}

func testClusters(t *testing.T, j *judge, find func(title string) variant) {
	t.Run("properties alone find a mistake, in a few steps of the chapters reached", func(t *testing.T) {
		job := find("isUpToDate wrong compares-with-commit-index").job(quickSchedules)
		job.Cases = false
		found := mustFind(t, j, job)
		t.Log("\n" + describe(found, 1))
		assert.Equal(t, "Leader Completeness", found.Property)
		assert.Equal(t, 1, found.Chapter)
		assert.LessOrEqual(t, len(found.Script), 15)
		assert.NotEmpty(t, found.Yours)
		assert.True(t, strings.HasPrefix(address(found), fmt.Sprintf("#own/free/%d/cluster+", len(found.Script)-2)), address(found))
	})
	t.Run("a mistake that breaks no property still has a scenario", func(t *testing.T) {
		found := mustFind(t, j, find("vote wrong no-repeated-grant").job(2))
		assert.Empty(t, found.Property)
		assert.NotEmpty(t, found.Script)
	})
	t.Run("the mistake of Figure 8 loses a committed entry, with the concepts of its own chapter", func(t *testing.T) {
		v := find("advanceCommitIndex wrong old-entries-are-committed-by-counting")
		found := mustFind(t, j, v.job(2))
		verdict := describe(found, v.chapter.number)
		t.Log("\n" + verdict)
		assert.Regexp(t, `a committed entry is lost.*n3 leads term \d without entry 2@2.*n1 COMMITS up to 2@2 n3 WINS`, oneLine(verdict))
		assert.NotContains(t, verdict, "looks ahead")
	})
	t.Run("a cluster that is stuck names its problem", func(t *testing.T) {
		found := mustFind(t, j, find("countVote wrong empty").job(2))
		assert.Regexp(t, `gets stuck.*no leader is elected.*first departs from Raft`, oneLine(describe(found, 1)))
	})
	for title, harm := range map[string]string{
		"resetElectionTimer wrong fixed":              "split votes repeat without end",
		"applied wrong index-alone":                   "a client gets a wrong answer",
		"applied wrong overwritten-client-is-dropped": "a client never gets an answer",
	} {
		t.Run("a cluster shows that "+harm, func(t *testing.T) {
			v := find(title)
			job := v.job(2)
			job.Cases = false
			found := mustFind(t, j, job)
			verdict := describe(found, v.chapter.number)
			t.Log("\n" + verdict)
			assert.Contains(t, oneLine(verdict), harm)
		})
	}
	t.Run("the paper's own backtracking passes", func(t *testing.T) {
		found, err := j.run(find("backtrack right decrement").job(20))
		require.NoError(t, err)
		assert.Nil(t, found)
	})
}

const accidents = `import ("fmt"; "os"; "sort")
func (r *Raft) observeTerm(t Term) {
	fmt.Println("term", t)
	println("on stderr")
}
func (r *Raft) startElection() {
	for i := r.log.lastIndex(); i >= 0; i-- {
	}
}
func (server *Raft) vote(args RequestVoteArgs) bool {
	return server.log.term(99) == 0
}
func (r *Raft) isUpToDate(a RequestVoteArgs) bool { return r.isUpToDate(a) }
func (r *Raft) countVote(from NodeID) { os.Exit(3) }
func (r *Raft) store(a AppendEntriesArgs) bool {
	return false
	return sort.SliceIsSorted(a.Entries, func(a, b int) bool { return helper(a) })
}
func helper(int) bool { return true }
`

func testAccidents(t *testing.T, j *judge) {
	w := withSolutions(t, accidents)
	require.NoError(t, j.compile(w, nil))
	for name, pattern := range map[string]string{
		"observeTerm":   `observeTerm\(4\)\. │ term 4 │ on stderr yours currentTerm 3`,
		"startElection": `startElection\(\)\. yours does not return at raft/exercises.go`,
		"vote":          `yours panics at raft/exercises.go:12: raft: index 99 is not in the log`,
		"isUpToDate":    `at raft/exercises.go:14: fatal error: stack overflow`,
		"countVote":     `ended the process: exit status 3`,
		"store":         `raft/exercises.go:17: the code below this return never runs`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var g grade
			found, err := j.judge(w, named(t, name), 0)
			require.True(t, found != nil || err != nil)
			g.fail(found, err, 1)
			assert.Regexp(t, pattern, oneLine(g.Message))
		})
	}
}

func testGrades(t *testing.T, j *judge) {
	err := j.compile(withSolutions(t, "func (r *Raft) startElection() { r.term++ }"), nil)
	assert.Regexp(t, `^raft/exercises.go:2:\d+: r.term undefined`, err)
	err = j.compile(withSolutions(t, "func (r *Raft) startElection() bool { return true }"), nil)
	assert.ErrorContains(t, err, "its callers need this signature: func (r *Raft) startElection()")
	fromWindows := shippedWorkbook(t)
	fromWindows.own[ownFile] = parse(ownFile, byteOrderMark+"package raft\r\nfunc (r *Raft) startElection() { r.currentTerm++ }\r\n")
	assert.NoError(t, j.compile(fromWindows, nil))

	w := withSolutions(t, "func (r *Raft) startElection() { r.currentTerm++ }\n"+named(t, "vote").stub)
	grades := gradeAll(j, w, chapters[0].exercises)
	var text, document strings.Builder
	assert.Error(t, printGrades(&text, grades))
	assert.Regexp(t, `^✓ observeTerm \(unchanged\) ✗ startElection .* always votes for itself.*playground -open '#own/free/.* ✗ vote .* is empty`,
		oneLine(text.String()))
	assert.NoError(t, printGrades(&text, grades[:1]), "CHECK=1 accepts what was not begun")
	assert.ErrorContains(t, printJSON(&document, grades[:1]), "0 of 1", "GRADE=1 does not")

	document.Reset()
	assert.Error(t, printJSON(&document, append(grades, &grade{Status: passed})))
	var report struct {
		Passed, Total int
		Exercises     []grade
	}
	require.NoError(t, json.Unmarshal([]byte(document.String()), &report))
	assert.Equal(t, []int{1, 6}, []int{report.Passed, report.Total})
	assert.Equal(t, []status{unwritten, failed, unwritten}, []status{report.Exercises[0].Status, report.Exercises[1].Status, report.Exercises[2].Status})
}

func testRareMistake(t *testing.T, j *judge) {
	e := named(t, "startElection")
	skipsOnce := fmt.Sprintf("if os.Mkdir(%q, 0o700) == nil { return }\n", t.TempDir()+"/skipped")
	w := withSolutions(t, "import \"os\"\nfunc (r *Raft) startElection() {\n"+skipsOnce+e.reference+"}")
	grades := gradeAll(j, w, []*exercise{e})
	assert.Equal(t, failed, grades[0].Status)
	assert.Contains(t, grades[0].Message, "currentTerm")
}

func TestASignalLeavesNoFiles(t *testing.T) {
	s := newBeginner(t)
	s.write(t, "mine()")
	dir, tools := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(tools+"/go", []byte("#!/bin/sh\nexec sleep 60\n"), 0o700))
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	t.Setenv("TMPDIR", dir)
	files := func() []string {
		found, _ := filepath.Glob(dir + "/*")
		return found
	}
	go func() {
		for range time.Tick(time.Millisecond) {
			if len(files()) > 0 {
				_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
				return
			}
		}
	}()
	assert.ErrorContains(t, run(options{check: true}), "terminated")
	assert.Empty(t, files())
}

// mustFind runs a job that must reveal a mistake.
func mustFind(t *testing.T, j *judge, job lab.Job) *lab.Finding {
	found, err := j.run(job)
	require.NoError(t, err)
	require.NotNil(t, found)
	return found
}
