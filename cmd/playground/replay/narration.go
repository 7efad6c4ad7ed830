package replay

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file adds comments to the finished script, which the playground shows as narration.

// narrate returns the text of the script. Above each command, it quotes the lines that the command
// reproduces.
func (s *search) narrate() string {
	var b strings.Builder
	b.WriteString(s.introduction())
	s.noteEarlyTimeouts()
	for k, command := range s.current.script {
		if note := s.notes[command]; note != "" {
			fmt.Fprintf(&b, "# %s\n", note)
			delete(s.notes, command) // The note applies only to the first use of the command.
		}
		for n, l := range s.current.matched[k] {
			if n > 0 {
				fmt.Fprintln(&b, "#")
			}
			fmt.Fprintf(&b, "# %s\n", l)
		}
		fmt.Fprintln(&b, command)
	}
	fmt.Fprintf(&b, "# %s\n#\n# %s\n", s.verdict(), strings.TrimSpace(s.explainWinner()))
	return b.String()
}

// introduction returns the script's first comments. The playground also shows their first line on the
// election's card. If the old leader hung or was cut off, introduction adds a note about it to s.notes.
func (s *search) introduction() string {
	text := fmt.Sprintf("# Until %s, %s led term %d of your cluster.\n#\n# ", s.begun.Format("2 January at 15:04:05"), s.nodes[s.oldLeader-1], s.oldTerm)
	for k, name := range s.nodes {
		if name != fmt.Sprintf("node%d", k+1) {
			text += fmt.Sprintf("n%d is %s. ", k+1, name)
		}
	}
	if lines := s.lines[s.oldLeader-1]; len(lines) > 0 && !lines[0].Start && lines[0].rule() != raft.RuleTransfer {
		text += fmt.Sprintf("%s hung, or was cut off: what the others sent reached it later. ", s.nodes[s.oldLeader-1])
		s.notes[fmt.Sprintf("heartbeat n%d", s.oldLeader)] = s.nodes[s.oldLeader-1] + " works again, and does not know yet that it leads no more."
	}
	if !s.isTransfer() && !s.hasHint() && !s.winsAlone {
		text += fmt.Sprintf("The others have not heard from %s for an election timeout. ", s.nodes[s.oldLeader-1])
	}
	return text + "The logs and votes until here are made up: k=1 stands for your keys and values.\n"
}

// noteEarlyTimeouts explains each command "timeout" that stands for a pre-vote after a hint. Without the
// note, a reader would think that the node had waited for a whole election timeout.
func (s *search) noteEarlyTimeouts() {
	for k, lines := range s.lines {
		if len(lines) < 2 || !lines[0].isHint() || lines[1].rule() != raft.RulePreVote {
			continue
		}
		command := fmt.Sprintf("timeout n%d", k+1)
		s.notes[command] = fmt.Sprintf("The timer of %s runs out early, because it has found that %s is down.", s.nodes[k], lines[0].Peer)
	}
}

// explainWinner explains why the winner, rather than another node, became the leader.
func (s *search) explainWinner() (text string) {
	var voters []string
	for _, l := range slices.Concat(s.lines...) {
		if l.rule() == raft.RuleVoteGranted && l.Term == s.Term && s.number(l.Peer) == s.winner {
			voters = append(voters, l.Node)
		}
	}
	if len(voters) > 0 {
		text = fmt.Sprintf("%s voted for %s, and a majority decides. ", strings.Join(voters, ", "), s.nodes[s.winner-1])
	}
	if s.isTransfer() {
		return text // After a leadership transfer, the timers did not choose the winner.
	}
	if s.winsAlone {
		return "The only voter needs no other vote, so it does not wait for an election timeout."
	}
	tookTurn := s.winner > 0 && slices.ContainsFunc(s.lines[s.winner-1], Line.isHint)
	if tookTurn {
		text += "Followers that find their leader down take turns in the order of their IDs. "
	} else {
		text += "Whose timer runs out first is chance. "
	}
	ends := s.logEnds()
	isPreVote := func(l Line) bool { return l.rule() == raft.RulePreVote }
	for k, end := range ends {
		if k+1 == s.oldLeader || s.winner == 0 || end == (logEnd{}) {
			continue
		}
		switch {
		case compareLogs(end, ends[s.winner-1]) < 0:
			text += fmt.Sprintf("%s lacked entries, so %s would not have voted for it. ", s.nodes[k], s.nodes[s.winner-1])
		case tookTurn && k+1 < s.winner && slices.ContainsFunc(s.lines[k], isPreVote):
			text += fmt.Sprintf("%s had an earlier turn but no majority, as when the others have not noticed the crash yet. ", s.nodes[k])
		}
	}
	return text
}

// verdict says how many decisions were reproduced, which decisions differed, and which could not be
// compared.
func (s *search) verdict() string {
	text := fmt.Sprintf("✓ Your servers logged %d decisions. The servers here made the same ones, by the same rules.", s.current.matchedDecisions())
	if s.differences() > 0 {
		text = fmt.Sprintf("%d decisions were the same as in your cluster.", s.current.matchedDecisions())
	}
	var unmatched []string
	for _, l := range s.unmatched {
		unmatched = append(unmatched, "“"+l.Text+"”")
	}
	text += listDecisions("Only your servers", unmatched)
	text += listDecisions("Only the servers here", s.current.extra)
	text += listDecisions("Not compared, as no log has it", s.current.unverifiable)
	return text
}

// listDecisions returns a sentence that lists decisions under a heading, or "" if there are none. It
// shortens a long list, because the later differences usually follow from the first.
func listDecisions(heading string, decisions []string) string {
	if len(decisions) == 0 {
		return ""
	}
	const shown = 3
	list := strings.Join(decisions, ", ")
	if more := len(decisions) - shown; more > 1 {
		list = fmt.Sprintf("%s, and %d more", strings.Join(decisions[:shown], ", "), more)
	}
	return " " + heading + ": " + list + "."
}
