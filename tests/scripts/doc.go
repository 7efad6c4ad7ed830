// Package scripts holds Raft scenarios as golden files: a command, four dashes, and its exact output.
// Each file shows one idea, in the order of the paper. The servers are real: core, replica, log and
// state machine. The checks of package sim run after each step. At the end all faults stop, and the
// cluster must recover.
//
//	n2 ⇐ n1  AppendEntries term 2, …   n2 receives a message from n1
//	  n2@2 follower appends up to 2@2  [AppendEntries 4]
//	                                   n2, in term 2, follows rule 4 of the AppendEntries box in Figure 2
//	  n2 saves entries 2@2             it writes them to disk
//	n2 → n1  AppendEntriesReply …      it sends a message
//	n2 ⇥ n1  …                         a message is lost
//	  client: set x=1 at n1: done at 3 a client gets its response
//
// 2@2 is the entry with index 2 and term 2. 0@0 stands before the first entry. A Heartbeat is an
// AppendEntries without entries. raft/trace.go lists the rules.
//
// Nothing happens without a command: timers fire, messages arrive and disks write when the script says
// so. tests/play/commands.go lists the commands. The word quietly hides what a command does.
//
// 00-lessons are for the page of tests/playground, which asks their questions. In a comment, ? begins
// a question, - and + are wrong and right answers, = replies to the answers above it, and ! says what
// to look at in the next step.
//
// To write a script, put commands with ---- below into a new file such as 99-mine/01-try.txt, with a
// sentence in its first line. Then let the test add the output, and read it:
//
//	go test ./tests/scripts -rewrite                               only new files
//	go test ./tests/scripts -rewrite -run TestScripts/99-mine      these files; -run . is all
//	go test ./tests/scripts -run TestScripts/03-commit/06 -lanes -v    draws a script
//
// To step through an election:
//
//	$ dlv test ./tests/scripts -- -test.run TestScripts/01-election/01
//	(dlv) break raft.(*Raft).HandleRequestVote
//	(dlv) break raft.(*Raft).becomeLeader
//	(dlv) continue
package scripts
