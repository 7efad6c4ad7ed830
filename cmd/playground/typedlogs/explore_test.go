package typedlogs

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file answers the student's questions by brute force, for small clusters. It plays the model of model_test.go
// forwards, with every leader and every outcome of replication. The exhaustive tests compare its results with the
// answers of Ask.

var thoroughFlag = flag.Bool("thorough", false, "whether the exhaustive searches also cover sizes that take minutes")

// A model writes each entry as one character, its term. The terms that a student can type are digits, and all later
// terms are letters.
const (
	firstLaterTerm = 'a'
	newestTerm     = "z" // Each further term is played as z, and model.key then renames it, so z is always new.
)

// reachable returns all clusters that can occur, within the bounds. It plays the terms that a student can
// type, and then further terms until a term yields no new cluster. Any term may also pass without a leader.
func reachable(bounds clusterBounds) keySet {
	maxLength := bounds.maxLength()
	emptyLogs := make(model, bounds.servers)
	found := keySet{emptyLogs.key(): true}
	for term := 1; term <= bounds.terms; term++ {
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
				if isLastRound { // No election follows, so the outcomes of this term do not matter.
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

// keySet is a set of clusters, each stored as its model.key.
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
		maxAppended := maxLength - len(log)
		for appended := 0; appended <= maxAppended; appended++ {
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
	var later []byte // the distinct letters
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

// modelOf turns a key back into a cluster.
func modelOf(key string) model { return strings.Split(key, "/") }
