package typedlogs

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file answers the student's questions by brute force, for small clusters. It plays the model of model_test.go
// forwards, with every leader and every outcome of replication. The exhaustive tests compare the real answers with these.

var thoroughFlag = flag.Bool("thorough", false, "whether the exhaustive searches also cover sizes that take minutes")

// In a model, the terms after the typed terms are letters.
const (
	firstLaterTerm = 'a'
	newestTerm     = "z" // above every term in a key
)

// reachable returns all clusters that can occur, with logs of at most z.entries+z.spare entries. After the typed terms,
// it plays further terms until a term yields no new cluster.
func reachable(z size) keySet {
	maxLength := z.entries + z.spare
	emptyLogs := make(model, z.servers)
	found := keySet{emptyLogs.key(): true}
	for term := 1; term <= z.terms; term++ {
		found.playTerm(found.keys(), fmt.Sprint(term), maxLength)
	}
	fresh := found.keys()
	for len(fresh) > 0 {
		fresh = found.playTerm(fresh, newestTerm, maxLength)
	}
	return found
}

// canEverLead reports whether a server whose log has a prefix can win any later election.
func canEverLead(start model, prefix string, maxLength int) bool {
	found := keySet{}
	fresh := []string{start.key()}
	for len(fresh) > 0 {
		for _, key := range fresh {
			m := modelOf(key)
			winsWithPrefix := func(log string) bool { return strings.HasPrefix(log, prefix) && m.elects(log) }
			if slices.ContainsFunc(m, winsWithPrefix) {
				return true
			}
		}
		fresh = found.playTerm(fresh, newestTerm, maxLength)
	}
	return false
}

// canLose reports whether a server whose log lacks a prefix can win within a number of elections. Each winner before
// it appends one entry, and replicates any part of its log.
func canLose(start model, prefix string, elections int) bool {
	current := map[string]model{start.sortedText(): start}
	for round := range elections {
		term := string(rune(firstLaterTerm + round))
		isLastRound := round == elections-1
		next := map[string]model{}
		for _, m := range current {
			for _, candidate := range m {
				if !m.elects(candidate) {
					continue
				}
				if !strings.HasPrefix(candidate, prefix) {
					return true
				}
				if isLastRound {
					continue
				}
				for _, after := range m.afterReplication(candidate + term) {
					next[after.sortedText()] = after
				}
			}
		}
		current = next
	}
	return false
}

// keySet holds clusters by their keys.
type keySet map[string]bool

func (found keySet) keys() []string { return slices.Collect(maps.Keys(found)) }

// playTerm plays a term from each of the given clusters. It adds the results to the set, and returns the new keys.
func (found keySet) playTerm(keys []string, term string, maxLength int) []string {
	var fresh []string
	for _, key := range keys {
		for _, after := range modelOf(key).afterTerm(term, maxLength) {
			next := after.key()
			if !found[next] {
				found[next] = true
				fresh = append(fresh, next)
			}
		}
	}
	return fresh
}

// afterTerm returns every cluster that a term with a leader can leave. No log grows beyond maxLength.
func (m model) afterTerm(term string, maxLength int) []model {
	var all []model
	for leader, log := range m {
		isDuplicate := slices.Index(m, log) < leader // Leaders with equal logs lead to the same clusters.
		if isDuplicate || !m.elects(log) {
			continue
		}
		followers := slices.Delete(slices.Clone(m), leader, leader+1)
		for appended := range maxLength - len(log) + 1 {
			leaderLog := log + strings.Repeat(term, appended)
			for _, after := range followers.afterReplication(leaderLog) {
				all = append(all, append(after, leaderLog))
			}
		}
	}
	return all
}

// key identifies a cluster regardless of the order of its servers. Of the terms after the typed terms, only the order
// matters, so key renames them to a, b, c and so on. There are then only finitely many keys, and every search ends.
func (m model) key() string {
	text := []byte(m.sortedText())
	var later []byte
	for _, term := range text {
		if term >= firstLaterTerm && !slices.Contains(later, term) {
			later = append(later, term)
		}
	}
	slices.Sort(later)
	for k, term := range text {
		if term >= firstLaterTerm {
			text[k] = firstLaterTerm + byte(slices.Index(later, term))
		}
	}
	return string(text)
}

func (m model) sortedText() string { return strings.Join(slices.Sorted(slices.Values(m)), "/") }

func modelOf(key string) model { return strings.Split(key, "/") }
