package typedlogs

import (
	"iter"
	"math/bits"
)

// This file defines the sets with which the search for a history computes.

// set holds numbers from 0 to setSize-1, which stand for servers or for logs. Bit k is set if k is a member.
// So a|b is the union of two sets, a&b is their intersection, and a&^b is a without the members of b.
type set uint64

const setSize = 64

// only returns the set whose one member is k.
func only(k int) set { return 1 << k }

// upTo returns the set of the numbers from 0 to k, including k.
func upTo(k int) set { return 1<<(k+1) - 1 }

func (s set) has(k int) bool { return s&only(k) != 0 }

func (s set) isSubsetOf(other set) bool { return s&^other == 0 }

func (s set) size() int { return bits.OnesCount64(uint64(s)) }

// highest returns the largest member, or -1 if the set is empty.
func (s set) highest() int { return bits.Len64(uint64(s)) - 1 }

// all yields the members in ascending order.
func (s set) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		rest := s
		for rest != 0 {
			lowest := bits.TrailingZeros64(uint64(rest))
			if !yield(lowest) {
				return
			}
			rest &^= only(lowest)
		}
	}
}
