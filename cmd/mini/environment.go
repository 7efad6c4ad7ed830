package main

// This file has all that Raft needs from outside. The program supplies a real network and real files, and
// the test supplies simulated ones.

import (
	"math/rand/v2"
	"sync"
)

// environment surrounds one server.
type environment struct {
	self    Member
	machine stateMachine
	lockingEnvironment
	// persist returns when the state is on the disk. Two calls of persist must not overlap.
	persist func(state persistentState)
	// call runs an exported method of another server's Raft, such as "RequestVote", and waits for the reply.
	// After an error, the other server may or may not have run the method.
	call func(to Member, method string, args, reply any) error
	// random is not safe for concurrent use.
	random *rand.Rand
}

// lockingEnvironment is a type of its own, so that any field mu that you add takes precedence over this one.
type lockingEnvironment struct {
	// mu is the server's mutex. The term and the role can change between an Unlock and the next Lock, so check them
	// again. The struct around the interface lets you write sync.NewCond(&r.mu), as with a sync.Mutex.
	mu struct{ sync.Locker }
}

// persistentState is what survives a crash (Figure 2).
type persistentState struct {
	CurrentTerm int
	VotedFor    string // the ID of a member, or "" if the server has not voted in this term
	Log         Log
}
