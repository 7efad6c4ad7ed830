// Package play runs Raft scenarios, which are written as scripts with one command per line. The
// servers run on a sim.Stage, where nothing happens without a command. The directory tests/scripts
// has many examples, with their output.
//
// A script that fails a check can be shrunk to a short script, and drawn as a diagram. The package
// also generates random scripts, and converts recorded runs of package sim into scripts:
//
//	go test ./tests/sim/play -run TestSchedules -seeds=10000              runs random scripts
//	go test ./tests/sim/play -run TestRecordings -from=8412 -seeds=1      shrinks a failing seed of tests/sim
//
// # Terms
//
//   - A check is an assertion of package sim. A promise is a check of a guarantee, such as Election
//     Safety or linearizability. The other checks test rules inside a server.
//   - Recovery is an optional phase after a script's last command. All faults end, the servers run
//     by themselves, and the cluster must become available again.
//   - A film records the events and the resulting state for each command. The web UI in
//     tests/study/playground draws films.
//   - A schedule is a randomly generated script.
//
// # Reading order
//
// These files run a script:
//
//   - commands.go: the reference of the script language, and the execution of each command.
//   - script.go: scripts, and the Player that runs them.
//   - parse.go: the arguments of commands.
//
// The other files are:
//
//   - narration.go: script files, and the narration in their comments.
//   - film.go: films.
//   - moves.go: the commands that the web UI offers as buttons.
//   - witness.go: the reasons for decisions, which it checks against the state of the cluster.
//   - why.go: explanations of why a server rejects a request or is waiting.
//   - headline.go: the summary of a running cluster.
//   - places.go: the line of code behind each rule and each log line.
//   - schedule.go: random scripts.
//   - recording.go: scripts from recorded runs.
//   - shrink.go: the search for a shorter script that fails the same check.
//   - simpler.go: the text edits that simplify a command or remove a server.
//   - diagram.go and lanes.go: text diagrams, with a lane for each server.
package play
