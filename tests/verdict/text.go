package verdict

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// Text returns an example of each kind of finding, a table of the tallies, and the verdict.
func Text(tallies ...Tally) string { return TextWith(Headline(tallies...), tallies...) }

// TextWith is Text for a caller that has a headline of its own.
func TextWith(headline string, tallies ...Tally) string {
	return examples(tallies) + table(tallies) + "\n" + headline + "\n" + coverage(tallies)
}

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

// examples lists each stage's first finding of each kind. It leaves out the gravest finding, whose whole evidence
// precedes the verdict.
func examples(tallies []Tally) (text string) {
	gravest := Gravest(tallies...)
	for _, kind := range Kinds {
		for _, t := range tallies {
			found := t.Of(kind)
			if len(found) > 0 && found[0] != *gravest {
				text += fmt.Sprintf("  %v, in the %s: %s\n      %s\n", kind, t.Unit, found[0].Summary, found[0].Rerun)
			}
		}
	}
	if text == "" {
		return ""
	}
	return "Examples of the other findings:\n" + text + "\n"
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
