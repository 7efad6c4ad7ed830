// Package typedlogs answers a student's questions about logs that the student has typed, such as:
//
//	S1: 1 2 4 down
//	S2: 1 2
//	S3: 1 3
//
// Each line is a server, and each number is the term of an entry. Ask says whether these logs can occur, who can win
// the next election, which entries can be lost, and how a winner repairs the other logs. The elections run on the
// production code of package raft. The playground shows the answers on its page "Your own logs".
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// For reading the text:
//
//   - A row is a line that holds a log, or the indexes of the logs. The row of indexes is the header.
//   - A label is the text that begins a row and names it, such as "S1". The answers call the servers n1, n2 and so on,
//     and the page substitutes the labels.
//   - A caption is the text in a header before the first index, such as "Slot" in "Slot 1 2 3".
//   - A remark is text in a row that is neither a label nor an entry, such as "(leader)" or "down".
//   - A plain entry is a bare term. A compound entry has more: an index, a command or a letter,
//     as in 2.5, (2, x=3) or T2.
//   - A note tells the student how an ambiguous text was read. A mistake says why a text gets no answers.
//
// For the answers:
//
//   - A claim is one statement about the logs, with a verdict and its reasons.
//   - A script is a scenario of package play, and a film is the record of its run. Most claims link to a film.
//   - A history is a sequence of elections and replications that leads from empty logs to the typed logs.
//   - A typed term is a term that occurs in a typed log.
//   - A free term is a term that occurs in no typed log.
//   - A vanished entry is an entry that some leader has appended, but that no typed log holds.
//   - The tree consists of all prefixes of the typed logs. A leaf is a log at the end of one of its branches.
//   - A milestone is a prefix in the tree that is empty, is a whole typed log, or ends just before a new term.
//
// # Files
//
// Start with these files:
//
//   - answer.go: Ask, and the types of its answer.
//   - log.go: a log, and how logs compare.
//   - cluster.go: the typed servers.
//
// These files read the text:
//
//   - parse.go: the passes from the text to the servers.
//   - rows.go: the rows of the text, without their remarks.
//   - header.go: the row of indexes.
//   - numberlabels.go: the tables that name their servers by bare numbers.
//   - plain.go: the label and the plain entries of a row.
//   - compound.go: the compound entries of a row.
//   - mask.go: the mask that hides the commands of compound entries.
//   - pairs.go: which number of a compound entry is the term, and which is the index.
//   - lablines.go: the lines in which the lab's test reports the nodes' logs.
//   - notes.go: the notes about text that is ignored, or that has a second meaning.
//   - rules.go: the rules of Raft that a log, or a pair of logs, must obey.
//
// These files say what can happen next:
//
//   - election.go: the script and the film of one candidate's election.
//   - outcome.go: the claims about that election, and about the winner's repairs.
//   - fates.go: the claims about each entry.
//   - safety.go: the proofs that an entry is never lost, or is never committed.
//
// These files say whether the logs can occur:
//
//   - origin.go: the verdict, and its reasons.
//   - tree.go: the logs that a server can have had earlier.
//   - search.go: the best-first search for a history.
//   - leadership.go: the choices of leader and voters for the next term of a history.
//   - possiblelogs.go: the logs that each server can have during a history.
//   - history.go: a history in words.
//
// The remaining files are small helpers:
//
//   - set.go: sets of servers, and sets of logs.
//   - queue.go: the priority queue of the search.
//   - text.go: numbers, separators and patterns in the typed text.
//   - wording.go: the names of servers, and ranges of indexes.
package typedlogs
