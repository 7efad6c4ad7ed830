package play

import (
	"regexp"
	"strings"

	"dbdb/tests/sim"
)

// This file converts a recorded random run of package sim into a script, which can then be shrunk.

// FromRecording returns a script that fails the same check as a recorded run, or nil if it finds none.
//
// A script has none of the run's randomness, so it may diverge from the run. FromRecording therefore
// also tries the script without some options of the command cluster. It removes check-quorum and
// pre-vote because, unless time passes, a server that has heard from its leader never votes. It removes
// compacting because snapshots at different moments cause different messages.
func FromRecording(res *sim.Result) Script {
	if res.Failure == nil || len(res.Recording) == 0 {
		return nil
	}
	for _, off := range []string{"", " check-quorum", " pre-vote check-quorum"} {
		withSnapshots := strings.TrimSuffix(res.Recording[0], off)
		withoutSnapshots := compacting.ReplaceAllString(withSnapshots, "")
		for _, cluster := range []string{withSnapshots, withoutSnapshots} {
			recorded := append(Script{cluster}, res.Recording[1:]...)
			s := recorded.adapted()
			for _, recover := range []bool{false, true} {
				f := s.Play(recover)
				if f != nil && isSameFailure(f, res.Failure) {
					return s
				}
			}
		}
	}
	return nil
}

var (
	compacting   = regexp.MustCompile(` chunk=\d+ compacting=\([^)]*\)`)
	termAndIndex = regexp.MustCompile(` (term|index)=\d+`)
	labels       = regexp.MustCompile(`one \w+ `)
)

// adapted runs the script and repairs each command whose message does not exist. It selects another
// message of the same type on the same link or, failing that, any message on that link. It omits
// commands that still have no effect.
func (s Script) adapted() Script {
	var adapted Script
	p := &Player{}
	for _, line := range s {
		if p.failed() {
			break
		}
		sameType := termAndIndex.ReplaceAllString(line, "")
		sameLink := labels.ReplaceAllString(sameType, "one ")
		for _, attempt := range []string{line, sameType, sameLink} {
			output := p.Do(attempt)
			if !HadNoEffect(output) {
				adapted = append(adapted, attempt)
				break
			}
		}
	}
	p.end(false)
	return adapted
}
