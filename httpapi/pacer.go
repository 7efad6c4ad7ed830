package httpapi

import (
	"runtime"
	"sync"
)

// pacer keeps long responses from delaying Raft. If thousands of watches were runnable at once, the
// node's loop would wait behind all of them in Go's scheduler, miss its heartbeats, and lose its
// leadership. So a long response calls the pacer before each step of its work, and the pacer lets
// only one caller at a time into the scheduler's queue.
//
// A caller holds nothing while it works or waits for its client, so a slow client delays no other.
type pacer struct {
	mu   sync.Mutex
	busy bool // A caller is in the scheduler's queue.
	// These are the waiting callers, oldest first. Closing a channel lets its caller continue.
	continuing, starting []chan struct{}
}

// step waits until the caller may take the next step of its response.
func (p *pacer) step() { p.wait(&p.continuing) }

// firstStep is step for a response that has not begun. It also waits until no other response is
// waiting to continue, so that responses finish in order instead of all advancing slowly.
func (p *pacer) firstStep() { p.wait(&p.starting) }

func (p *pacer) wait(queue *[]chan struct{}) {
	p.enter(queue)
	runtime.Gosched()
	p.leave()
}

func (p *pacer) enter(queue *[]chan struct{}) {
	p.mu.Lock()
	if !p.busy {
		p.busy = true
		p.mu.Unlock()
		return
	}
	admitted := make(chan struct{})
	*queue = append(*queue, admitted)
	p.mu.Unlock()
	<-admitted
}

func (p *pacer) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case len(p.continuing) > 0:
		close(p.continuing[0])
		p.continuing = p.continuing[1:]
	case len(p.starting) > 0:
		close(p.starting[0])
		p.starting = p.starting[1:]
	default:
		p.busy = false
	}
}
