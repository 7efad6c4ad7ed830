package verdict

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
)

// Text returns an example of each kind of finding, a table of the tallies, and the verdict.
func Text(tallies ...Tally) string { return TextWith(Headline(tallies...), tallies...) }

// TextWith is Text for a caller that has a headline of its own.
func TextWith(headline string, tallies ...Tally) string {
	return examples(tallies) + table(tallies) + "\n" + headline + "\n" + coverage(tallies)
}

// Incomplete is the headline of a run that has no finding, and yet has not passed.
const Incomplete = "Verdict: incomplete. No check has failed, but the run has not done all that it should."

// Headline names the gravest kind that was found. It never says "safe", which no test can show.
func Headline(tallies ...Tally) string {
	gravest := Gravest(tallies...)
	if gravest == nil {
		return "Verdict: passed."
	}
	return gravest.Kind.headline()
}

func (k Kind) headline() string { return fmt.Sprintf("Verdict: %v. %s", k, k.meaning()) }

// FindHeadline returns the gravest kind whose Headline is in the output of some tests.
func FindHeadline(output string) (kind Kind, found bool) {
	for _, kind := range Kinds {
		if strings.Contains(output, kind.headline()) {
			return kind, true
		}
	}
	return 0, false
}

// examples lists, for each stage and kind, one finding and the seeds of the others. The example is never the gravest
// finding, whose whole evidence precedes the verdict.
func examples(tallies []Tally) (text string) {
	gravest := Gravest(tallies...)
	for _, kind := range Kinds {
		for _, t := range tallies {
			found := t.Of(kind)
			k := slices.IndexFunc(found, func(f Finding) bool { return f != *gravest })
			if k < 0 {
				continue
			}
			example := found[k]
			text += fmt.Sprintf("  %v, in the %s: %s\n      %s\n", kind, t.Unit, example.Summary, example.Rerun)
			if len(found) > 1 && example.Seed != 0 {
				text += fmt.Sprintf("      To repeat another run of this kind, put its seed into that command: %s\n", listSeeds(found))
			}
		}
	}
	if text == "" {
		return ""
	}
	return "Examples of the other findings:\n" + text + "\n"
}

// maxListedSeeds keeps a bug that fails hundreds of seeds from pushing its evidence off the screen.
const maxListedSeeds = 20

// listSeeds returns the seeds of the findings, in ascending order.
func listSeeds(findings []Finding) string {
	var seeds []uint64
	for _, f := range findings {
		if f.Seed != 0 {
			seeds = append(seeds, f.Seed)
		}
	}
	slices.Sort(seeds)
	var listed []string
	for _, seed := range seeds[:min(len(seeds), maxListedSeeds)] {
		listed = append(listed, fmt.Sprint(seed))
	}
	if omitted := len(seeds) - len(listed); omitted > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", omitted))
	}
	return strings.Join(listed, ", ")
}

func table(tallies []Tally) string {
	var text strings.Builder
	columns := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	fmt.Fprint(columns, "stage\tpassed")
	for _, kind := range Kinds {
		fmt.Fprintf(columns, "\t%v", kind)
	}
	for _, t := range tallies {
		fmt.Fprintf(columns, "\n%s\t%d", t.Unit, t.Runs-len(t.Findings))
		for _, kind := range Kinds {
			fmt.Fprintf(columns, "\t%d", len(t.Of(kind)))
		}
	}
	fmt.Fprintln(columns)
	_ = columns.Flush() // A strings.Builder never fails.
	return text.String()
}

// coverage says how much the absence of a wrong result is worth, beside a milder finding. It gives no total of the
// complete runs, because a transcript and a seed of whole nodes prove very different amounts.
// A run without progress is cut short. Its results until then are still checked, unless a deadlock or a hang has ended
// its process.
func coverage(tallies []Tally) string {
	if Gravest(tallies...) == nil {
		return ""
	}
	var stalled int
	var hasCompleteRun bool
	var stops string
	for _, t := range tallies {
		switch {
		case t.HasWrongResult():
			return ""
		case t.HasHung:
			stops += fmt.Sprintf("The %s were stopped, because one of them hung for minutes.\n", t.Unit)
		case t.isStalled():
			stops += fmt.Sprintf("The %s were stopped, because most of them made no progress.\n", t.Unit)
		}
		stalled += len(t.Of(NoProgress))
		hasCompleteRun = hasCompleteRun || t.Runs > len(t.Of(NoProgress))
	}
	if !hasCompleteRun {
		return "No run reached its end, so little is known about safety.\n" + stops
	}
	text := "There was no wrong result in the complete runs of this table."
	if stalled > 0 {
		text += fmt.Sprintf(" That leaves out %s without progress, which can prove little.", Count(stalled, "run"))
	}
	return text + "\n" + stops
}

// Count returns a number with its noun, such as "1 run" or "2 runs".
func Count(number int, noun string) string {
	if number == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", number, noun)
}
