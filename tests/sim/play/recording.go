package play

import (
	"regexp"
	"strings"

	"dbdb/tests/sim"
)

// This file converts a recorded random run of package sim into a script, which can then be shrunk.

// FromRecording returns a script that fails the same check as a recorded run, or nil if it finds none.
// A recording is already a list of commands. But a script has none of the run's randomness, so it may diverge
// from the run. FromRecording therefore tries several variants of the recording.
func FromRecording(res *sim.Result) Script {
	if res.Failure == nil || len(res.Recording) == 0 {
		return nil
	}
	clusterCommand, commands := res.Recording[0], res.Recording[1:]
	for _, variant := range clusterVariants(clusterCommand) {
		recorded := append(Script{variant}, commands...)
		s := recorded.repaired()
		if s.failsLike(res.Failure, WithoutRecovery) || s.failsLike(res.Failure, WithRecovery) {
			return s
		}
	}
	return nil
}

// compactingOptions matches the cluster options that make servers take snapshots.
var compactingOptions = regexp.MustCompile(` chunk=\d+ compacting=\([^)]*\)`)

// clusterVariants returns a recording's "cluster" command, followed by versions with fewer options.
//
// With check-quorum or pre-vote, a server that has heard from its leader does not vote until time passes, so some
// versions omit these options. Some omit compacting, because snapshots at different moments cause different messages.
func clusterVariants(cluster string) (variants []string) {
	// A recording has these options at the end of the command. The empty suffix keeps the command as it is.
	omittedSuffixes := []string{"", " check-quorum", " pre-vote check-quorum"}
	for _, omitted := range omittedSuffixes {
		withSnapshots := strings.TrimSuffix(cluster, omitted)
		withoutSnapshots := compactingOptions.ReplaceAllString(withSnapshots, "")
		variants = append(variants, withSnapshots, withoutSnapshots)
	}
	return variants
}

// These patterns match the parts of a recorded command such as "deliver one RequestVote n1->n2 term=2 index=1".
// The word "one" there limits the command to the first matching message.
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
		attempts := []string{line, sameType, sameLink}
		for _, attempt := range attempts {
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
