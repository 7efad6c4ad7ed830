package play

import (
	"regexp"
	"strings"

	"dbdb/tests/sim"
)

// This file converts a recorded random run of package sim into a script, which can then be shrunk.

// FromRecording returns a script that fails the same check as a recorded run, or nil if it finds none.
// A script has none of the run's randomness, so it may diverge from the run. FromRecording therefore tries
// several variants of the recording.
func FromRecording(res *sim.Result) Script {
	if res.Failure == nil || len(res.Recording) == 0 {
		return nil
	}
	for _, cluster := range clusterVariants(res.Recording[0]) {
		recorded := append(Script{cluster}, res.Recording[1:]...)
		s := recorded.repaired()
		if s.failsLike(res.Failure, WithoutRecovery) || s.failsLike(res.Failure, WithRecovery) {
			return s
		}
	}
	return nil
}

var compactingOptions = regexp.MustCompile(` chunk=\d+ compacting=\([^)]*\)`)

// clusterVariants returns a recording's command cluster, followed by versions with fewer options.
//
// They lack check-quorum and pre-vote because, unless time passes, a server that has heard from its leader never
// votes. They lack compacting because snapshots at different moments cause different messages.
func clusterVariants(cluster string) (variants []string) {
	for _, omitted := range []string{"", " check-quorum", " pre-vote check-quorum"} {
		withSnapshots := strings.TrimSuffix(cluster, omitted)
		withoutSnapshots := compactingOptions.ReplaceAllString(withSnapshots, "")
		variants = append(variants, withSnapshots, withoutSnapshots)
	}
	return variants
}

// These patterns match the parts of a recorded command such as "deliver one RequestVote n1->n2 term=2 index=1".
var (
	termAndIndexFilters = regexp.MustCompile(` (term|index)=\d+`)
	typeFilter          = regexp.MustCompile(`one \w+ `)
)

// repaired runs the script and repairs each command whose message does not exist. It selects another
// message of the same type on the same link or, failing that, any message on that link. It omits
// commands that still have no effect.
func (s Script) repaired() Script {
	var repaired Script
	p := &Player{}
	for _, line := range s {
		if p.failed() {
			break
		}
		sameType := termAndIndexFilters.ReplaceAllString(line, "")
		sameLink := typeFilter.ReplaceAllString(sameType, "one ")
		for _, attempt := range []string{line, sameType, sameLink} {
			output := p.Do(attempt)
			if !HadNoEffect(output) {
				repaired = append(repaired, attempt)
				break
			}
		}
	}
	p.end(WithoutRecovery)
	return repaired
}
