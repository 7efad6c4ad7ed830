package typedlogs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// This file decides whether entries of two numbers are (term, index) or (index, term). Both orders are common in
// teaching material. The index is the number that counts up by one along each log, from the same start in all logs.
// In "(1,1) (1,2) (2,3)", only the right numbers do that, so the left numbers are the terms.

// A side is an index into compoundEntry.numbers. An entry with only one number has it on the left.
const (
	leftSide  = 0
	rightSide = 1
)

// indexAtTerm matches "3@2". The lab, the course and the playground write an entry like that, as index@term.
var indexAtTerm = regexp.MustCompile(`\d@\d`)

// resolvePairs returns the side on which each entry has its term. If the entries have indexes, it also sets
// p.firstIndex, and adds a note unless an @ has told the order.
func (p *parser) resolvePairs() (termSide int, err error) {
	hasPair := func(r row) bool { return slices.ContainsFunc(r.entries, compoundEntry.isPair) }
	if !slices.ContainsFunc(p.rows, hasPair) {
		return leftSide, nil
	}
	leftStart, leftCanBeIndex := p.indexesOn(leftSide)
	rightStart, rightCanBeIndex := p.indexesOn(rightSide)
	eitherCanBeIndex := leftCanBeIndex && rightCanBeIndex
	hasAtSign := func(r row) bool { return indexAtTerm.MatchString(r.compoundText) }
	switch {
	case leftCanBeIndex && slices.ContainsFunc(p.rows, hasAtSign):
		p.firstIndex = leftStart
		return rightSide, nil
	case eitherCanBeIndex && leftStart != rightStart:
		return 0, fmt.Errorf(`each entry is either (term, index), so that the logs begin at index %d, `+
			`or (index, term), so that they begin at index %d. `+
			`Add the line "index: %[1]d" or "index: %[2]d" above them`, rightStart, leftStart)
	case eitherCanBeIndex: // Both sides count up from the same start, so each entry's two numbers are equal.
		p.note("Each entry is read as (term, index). As (index, term), it would be the same entry.")
		p.firstIndex = rightStart
		return leftSide, nil
	case rightCanBeIndex:
		p.note("Each entry is read as (term, index). As (index, term), the indexes would not fit.")
		p.firstIndex = rightStart
		return leftSide, nil
	case leftCanBeIndex:
		p.note("Each entry is read as (index, term). As (term, index), the indexes would not fit.")
		p.firstIndex = leftStart
		return rightSide, nil
	}
	return 0, errors.New("these entries are neither (term, index) nor (index, term): " +
		"no number counts up from the same index in every log. " + typeOnlyTerms)
}

// indexesOn reports whether the numbers on one side of the entries can be their indexes, and returns the first index.
// If a row of indexes has already set p.firstIndex, the numbers must begin there.
func (p *parser) indexesOn(side int) (first int, fits bool) {
	first = p.firstIndex
	for _, r := range p.rows {
		for k, e := range r.entries {
			isNamedAsTerm := e.termSide == side // as the 2 is in "T2"
			if !e.isPair() || isNamedAsTerm {
				return 0, false
			}
			if first == notGiven {
				first = e.numbers[side]
			}
			if e.numbers[side] != first+k {
				return 0, false
			}
		}
	}
	return first, true
}
