package play

import (
	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/simdisk"
)

// This file turns the arguments of each command into an action on a sim.Stage. commands.go describes the
// commands. A parser reads all arguments before it returns the action, so an invalid command changes nothing.
// It need not look for errors, because a method of words panics if an argument is invalid (parse.go).

// --- Syntax that several commands share ---

// withoutArguments is the syntax of a command such as "settle".
func withoutArguments(do action) syntax {
	return syntax{"", func(*words) action { return do }}
}

// onServers is the syntax of a command such as "timeout n1 n2".
func onServers(do func(s *sim.Stage, n int)) syntax {
	return syntax{"n1 …", func(w *words) action { return forServers(w.servers(), do) }}
}

// onKey is the syntax of a command such as "get n1 x".
func onKey(do func(s *sim.Stage, n int, key string)) syntax {
	return syntax{"n1 KEY", func(w *words) action {
		n := w.server()
		key := w.word()
		return silent(func(s *sim.Stage) { do(s, n, key) })
	}}
}

// aboutPeer is the syntax of a command such as "add n2 at n1", which tells one server about another.
func aboutPeer(do func(s *sim.Stage, at, peer int)) syntax {
	return syntax{"n2 at n1", func(w *words) action {
		peer := w.server()
		w.expect("at")
		at := w.server()
		return silent(func(s *sim.Stage) { do(s, at, peer) })
	}}
}

// onMessages is the syntax of a command such as "deliver RequestVote n1->n2 one". Its action reports if the
// filters select no message.
func onMessages(do func(s *sim.Stage, which sim.Select) (selected int)) syntax {
	return syntax{filtersForm + " [one or nth=2]", func(w *words) action {
		which := w.filters()
		which.Nth = w.nthMatch()
		return func(s *sim.Stage) string {
			selected := do(s, which)
			if selected == 0 {
				return noSuchMessage
			}
			return ""
		}
	}}
}

// --- Commands with a syntax of their own ---

func parseTick(w *words) action {
	n := w.server()
	ticks := number(w.word())
	return silent(func(s *sim.Stage) { s.Tick(n, ticks) })
}

func parseRun(w *words) action {
	ticks := number(w.word())
	return silent(func(s *sim.Stage) { s.Run(ticks) })
}

func parseHold(w *words) action {
	which := w.filters()
	return silent(func(s *sim.Stage) { s.Hold(which) })
}

func parseCut(w *words) action { return forLinks(w.links(), (*sim.Stage).Cut) }

func parseReconnect(w *words) action {
	if !w.isEmpty() {
		return forLinks(w.links(), (*sim.Stage).Reconnect)
	}
	// Without arguments, the command applies to all links.
	return silent(func(s *sim.Stage) {
		for from := 1; from <= s.Servers(); from++ {
			for to := 1; to <= s.Servers(); to++ {
				s.Reconnect(from, to)
			}
		}
	})
}

// parseSlow parses a command such as "slow n1 log", which names the kinds of disk work that must wait.
func parseSlow(w *words) action {
	n := w.server()
	isShortForm := w.isEmpty() // "slow n1" means "slow n1 log files".
	stallsLog := w.flag("log") || isShortForm
	stallsSnapshotFiles := w.flag("files") || isShortForm
	stallsOwnSnapshots := w.flag("own")
	return silent(func(s *sim.Stage) { s.Slow(n, stallsLog, stallsSnapshotFiles, stallsOwnSnapshots) })
}

// parseCrash parses a command such as "crash n1 keeping". The option says what becomes of unsynced writes.
func parseCrash(w *words) action {
	policy := simdisk.LoseUnsynced
	switch {
	case w.flag("keeping"):
		policy = simdisk.KeepAll
	case w.flag("killed"):
		policy = simdisk.KillProcess
	}
	return forServers(w.servers(), func(s *sim.Stage, n int) { s.Crash(n, policy) })
}

// parseStart parses a command such as "start n3 noticed".
func parseStart(w *words) action {
	isNoticed := w.flag("noticed")
	return forServers(w.servers(), func(s *sim.Stage, n int) {
		s.Start(n)
		for peer := 1; peer <= s.Servers(); peer++ {
			if isNoticed && !s.IsCut(peer, n) {
				s.Reconnect(peer, n) // The link is whole, so this only ends the lost requests.
			}
		}
	})
}

// parseSet parses a write such as "set n1 x=1 ttl=30" or "set n1 x=1 session=2 slot=0 seq=1".
func parseSet(w *words) action {
	n := w.server()
	pair := w.next()
	if len(pair.Vals) == 0 {
		misuse("the key %q has no value", pair.Key)
	}
	request := sim.Request{
		TTL:     w.numberOption("ttl"),
		Session: raft.Index(w.numberOption("session")),
	}
	if request.Session > 0 { // Without a session, these options stay unread, which makes the command invalid.
		request.Slot = w.numberOption("slot")
		request.Seq = uint64(w.numberOption("seq"))
	}
	return silent(func(s *sim.Stage) { s.SetAs(n, request, pair.Key, asText(pair.Vals)) })
}

func parseOpen(w *words) action {
	n := w.server()
	return silent(func(s *sim.Stage) { s.Open(n) })
}

// parseTransfer parses a command such as "transfer to n2 at n1".
func parseTransfer(w *words) action {
	w.expect("to")
	return aboutPeer((*sim.Stage).Transfer).parse(w)
}

func parseProgress(w *words) action {
	n := w.server()
	return func(s *sim.Stage) string { return s.Progress(n) }
}

// --- Building actions ---

// silent returns an action without output.
func silent(do func(s *sim.Stage)) action {
	return func(s *sim.Stage) string {
		do(s)
		return ""
	}
}

// forServers returns an action that calls do for each server.
func forServers(servers []int, do func(s *sim.Stage, n int)) action {
	return silent(func(s *sim.Stage) {
		for _, n := range servers {
			do(s, n)
		}
	})
}

// forLinks returns an action that calls do for each link.
func forLinks(links []link, do func(s *sim.Stage, from, to int)) action {
	return silent(func(s *sim.Stage) {
		for _, l := range links {
			do(s, l.from, l.to)
		}
	})
}
