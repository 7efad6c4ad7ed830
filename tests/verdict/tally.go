package verdict

import (
	"cmp"
	"fmt"
	"slices"
)

// Finding is the gravest failure of one run.
type Finding struct {
	Kind    Kind
	Summary string // one line
	Rerun   string // the command that shows the evidence
	Seed    uint64 // 0 if the run has no seed
}

// Tally counts the runs of one stage.
type Tally struct {
	Unit     string // what the stage runs, in the plural, such as "fuzz targets"
	Runs     int
	Findings []Finding
	// HasHung is set if a run had to be aborted after minutes of real time.
	HasHung bool
	// Evidence is the output of a stage that has failed in another process.
	Evidence string
}

// Add counts a run. Its finding is nil if it has passed.
func (t *Tally) Add(f *Finding) {
	t.Runs++
	if f != nil {
		t.Findings = append(t.Findings, *f)
	}
}

// Of returns the findings of one kind.
func (t Tally) Of(kind Kind) []Finding {
	return slices.DeleteFunc(slices.Clone(t.Findings), func(f Finding) bool { return f.Kind != kind })
}

// HasWrongResult reports whether the verdict is settled, so that no later stage needs to run.
func (t Tally) HasWrongResult() bool { return len(t.Of(WrongResult)) > 0 }

// minStalledRuns keeps a few unlucky seeds at the beginning from ending a stage.
const minStalledRuns = 12

// isStalled reports whether further runs would take long, and prove little.
func (t Tally) isStalled() bool {
	stalled := len(t.Of(NoProgress))
	mostHaveStalled := stalled >= minStalledRuns && stalled > t.Runs/2
	return mostHaveStalled || t.HasHung
}

// IsOver reports whether the stage should end early.
func (t Tally) IsOver() bool { return t.HasWrongResult() || t.isStalled() }

func (t Tally) String() string {
	text := fmt.Sprintf("%s: %d passed", t.Unit, t.Runs-len(t.Findings))
	for _, kind := range Kinds {
		if count := len(t.Of(kind)); count > 0 {
			text += fmt.Sprintf(", %d %v", count, kind)
		}
	}
	return text
}

// Gravest returns the first of the gravest findings, or nil if all runs have passed.
func Gravest(tallies ...Tally) *Finding {
	var all []Finding
	for _, t := range tallies {
		all = append(all, t.Findings...)
	}
	if len(all) == 0 {
		return nil
	}
	return new(slices.MinFunc(all, func(a, b Finding) int { return cmp.Compare(a.Kind, b.Kind) }))
}

// Evidence returns the Evidence of the stage with the gravest finding.
func Evidence(tallies ...Tally) string {
	gravest := Gravest(tallies...)
	if gravest == nil {
		return ""
	}
	k := slices.IndexFunc(tallies, func(t Tally) bool { return slices.Contains(t.Findings, *gravest) })
	return tallies[k].Evidence
}
