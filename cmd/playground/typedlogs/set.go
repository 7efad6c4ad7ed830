package typedlogs

import (
	"iter"
	"math/bits"
)

// This file defines sets of servers and sets of logs. The search for a history compares a great many of them, so each
// set is one machine word.

// set holds numbers from 0 to setCapacity-1. Bit k is 1 if k is a member. The zero value is the empty set.
type set[M ~int] uint64

const setCapacity = 64

type (
	serverSet = set[int]
	logSet    = set[logID]
)

// setOf returns the set with just one member.
func setOf[M ~int](member M) set[M] { return 1 << member }

// setUpTo returns the set of the numbers from 0 to last, including last.
func setUpTo[M ~int](last M) set[M] { return 1<<(last+1) - 1 }

func (s *set[M]) add(member M) { *s |= setOf(member) }

func (s set[M]) union(other set[M]) set[M] { return s | other }

func (s set[M]) intersect(other set[M]) set[M] { return s & other }

func (s set[M]) minus(other set[M]) set[M] { return s &^ other }

func (s set[M]) has(member M) bool { return s&setOf(member) != 0 }

func (s set[M]) isEmpty() bool { return s == 0 }

func (s set[M]) isSubsetOf(other set[M]) bool { return s&^other == 0 }

func (s set[M]) size() int { return bits.OnesCount64(uint64(s)) }

// highest returns the largest member, or -1 if the set is empty.
func (s set[M]) highest() M { return M(bits.Len64(uint64(s)) - 1) }

// all yields the members in ascending order.
func (s set[M]) all() iter.Seq[M] {
	return func(yield func(M) bool) {
		rest := s
		for rest != 0 {
			lowest := M(bits.TrailingZeros64(uint64(rest)))
			if !yield(lowest) {
				return
			}
			rest &^= setOf(lowest)
		}
	}
}

// subsetsOfSize yields each subset that has the given number of members. Read as an integer, a subset is never greater
// than its superset, so counting up to s passes every subset. That is quick only for small members, such as servers.
func (s set[M]) subsetsOfSize(size int) iter.Seq[set[M]] {
	return func(yield func(set[M]) bool) {
		for candidate := set[M](0); candidate <= s; candidate++ {
			if !candidate.isSubsetOf(s) || candidate.size() != size {
				continue
			}
			if !yield(candidate) {
				return
			}
		}
	}
}
