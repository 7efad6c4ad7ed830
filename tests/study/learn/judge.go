package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"dbdb/tests/study/learn/lab"
)

// The judge runs quickSchedules random schedules for one solution, and thoroughSchedules for all solutions together.
const (
	quickSchedules    = 100
	thoroughSchedules = 600
)

// judge decides whether solutions are correct: see the direct cases in testdata, and package runner.
type judge struct {
	compiler
	runner string
}

// newJudge returns a judge that works until ctx ends. The caller must close it.
func newJudge(ctx context.Context) (*judge, error) {
	dir, err := os.MkdirTemp("", "learn")
	return &judge{compiler: compiler{ctx: ctx, dir: dir}}, err
}

func (j *judge) close() { _ = os.RemoveAll(j.dir) }

// compile builds the runner with the solutions of a workbook, and with variants.
func (j *judge) compile(w *workbook, variants map[*exercise][]string) error {
	if err := w.syntaxError(); err != nil {
		return err
	}
	for _, e := range exercises {
		if err := checkSignature(w, e); err != nil {
			return err
		}
	}
	if j.base == nil && len(w.own) > 0 {
		// The first build omits the student's files, so that later runs find it in Go's cache. The build
		// below reports any error.
		if o, err := newOverlay(&workbook{shipped: w.shipped}, nil); err == nil && j.write(o) == nil {
			_ = j.buildAll(o)
		}
	}
	o, err := newOverlay(w, variants)
	if err == nil {
		j.runner, err = j.build(o)
	}
	return err
}

func checkSignature(w *workbook, e *exercise) error {
	m, stub := w.solution(e), e.empty
	if m == nil {
		return nil
	}
	in, out := m.signature()
	if wantIn, wantOut := stub.signature(); !slices.Equal(in, wantIn) || !slices.Equal(out, wantOut) {
		return fmt.Errorf("%s:%d: its callers need this signature: %s", m.path, m.line(), stub.between(stub.Pos(), stub.Body.Lbrace))
	}
	return nil
}

// judge tests one compiled solution, with the reference for all other exercises.
func (j *judge) judge(w *workbook, e *exercise, schedules int) (*lab.Finding, error) {
	m := w.solution(e)
	if line := m.stubReturn(e); line > 0 {
		return nil, fmt.Errorf("%s:%d: the code below this return never runs. Delete the line", m.path, line)
	}
	return j.run(lab.Job{Solutions: lab.Solutions{e.name: yours}, Cases: true, Schedules: schedules, Chapter: w.reached()})
}

// maxRun limits a run in case the runner's watchdog fails. The watchdog fires much sooner, and names the step.
const maxRun = 5 * time.Minute

var crash = regexp.MustCompile(`(?m)^(?:panic|fatal error): .*`)

// replayLine matches the lab.ReplayCommand that the runner prints before each seed.
var replayLine = regexp.MustCompile(`^go test .*`)

// run starts the runner for a job. It returns nil if the solutions pass.
func (j *judge) run(job lab.Job) (found *lab.Finding, err error) {
	output, err := os.CreateTemp(j.dir, "output")
	if err != nil {
		return nil, err
	}
	name, verdict := output.Name(), output.Name()+".json"
	defer os.Remove(name)
	defer os.Remove(verdict)
	_ = output.Close()
	if output, err = os.OpenFile(name, os.O_RDWR|os.O_APPEND, 0); err != nil { // the runner truncates it
		return nil, err
	}
	defer output.Close()
	argument, err := json.Marshal(job)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(j.ctx, maxRun)
	defer cancel()
	cmd := exec.CommandContext(ctx, j.runner, string(argument), verdict)
	cmd.Stdout, cmd.Stderr = output, output
	ended := cmd.Run()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if text, err := os.ReadFile(verdict); err == nil {
		err = json.Unmarshal(text, &found)
		return found, err
	}
	return nil, crashed(name, cmp.Or(ended, errors.New("exit status 0")))
}

// crashed explains why the runner ended without a verdict.
func crashed(output string, ended error) error {
	text, _ := os.ReadFile(output)
	why := cmp.Or(crash.FindString(string(text)), ended.Error())
	if strings.Contains(why, "stack overflow") {
		why += ". Does a function call itself without end?"
	}
	if command := replayLine.Find(text); command != nil {
		why += fmt.Sprintf(" (in the simulator: %s)", command)
	}
	return fmt.Errorf("your code ended the process%s: %s", lab.Where(string(text)), why)
}
