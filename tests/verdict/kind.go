// Package verdict tells whether a change has made dbdb wrong, or only different.
//
// Each check gives its finding a [Kind]. Each stage of make partition counts its findings in a [Tally], and [Text]
// turns the tallies into the verdict.
//
// This package is dbdb's own, and promises nothing to other programs.
package verdict

// Kind says how grave a finding is.
type Kind int

// The kinds, from the gravest to the mildest.
const (
	// WrongResult is a violation of safety, or a panic. No delay can cause it, so a check that has a time limit, or
	// that needs a request to succeed, must use another kind.
	WrongResult Kind = iota
	// NoProgress is a violation of liveness: a request fails, or something that must happen does not.
	NoProgress
	// Slower means that the right thing happens, but later or with more messages than dbdb promises.
	Slower
	// Different means that no check fails, but the steps are not the recorded ones.
	Different
)

// Kinds lists all kinds, the gravest first.
var Kinds = []Kind{WrongResult, NoProgress, Slower, Different}

func (k Kind) String() string {
	return [...]string{"wrong result", "no progress", "slower", "different"}[k]
}

// IsGraverThan reports whether a finding of kind k must be shown before one of the other kind.
func (k Kind) IsGraverThan(other Kind) bool { return k < other }

// meaning explains the kind to someone who sees it for the first time.
func (k Kind) meaning() string {
	return [...]string{
		"Safety is violated, or the code has crashed.",
		"Liveness is violated: a request failed, or something that must happen did not.",
		"The cluster works, but more slowly than dbdb promises.",
		"The steps differ from the recorded ones, which is fine if you meant to change them.",
	}[k]
}
