// Command learn is a course in implementing Raft. It adds one function at a time to the file
// exercises.go of its package, where it replaces the shipped one, and judges it after each save.
//
//	make learn              starts or resumes the course
//	make learn RULE=vote    goes to an exercise, or to a chapter such as snapshots
//	make learn < /dev/null  judges the current exercise once
//	make learn CHECK=1      judges all that you wrote, and fails if something is wrong
//	make learn GRADE=1      also fails unwritten exercises, and prints JSON; RULE=course grades all
//	make learn RESTORE=1    restores the shipped code, and keeps yours for the next make learn
//
// raft/README.md describes the course and its judge for a student.
//
// # Reading order
//
// The packages follow a solution from the student's editor to its verdict. Each imports only packages above it.
//
//   - source finds the methods in a Go file.
//   - course loads the chapters and their exercises.
//   - workbook reads and edits the student's files.
//   - overlay generates Go code in which each exercise calls either the student's solution or the reference.
//   - compiler builds the runner with that code.
//   - lab defines a job and a finding, and runs the direct cases.
//   - runner is the program that tests the solutions, with direct cases and in clusters.
//   - judge compiles the runner, starts it with a job, and returns its finding.
//   - display turns a finding into text.
//   - grade judges many exercises, alone and together.
//
// This package is the user interface:
//
//   - main.go: the flags, and the commands that are not interactive.
//   - terminal.go: the loop that waits for a key or a save.
//   - session.go: choosing and beginning an exercise.
//   - verdict.go: the response to a save.
//   - keys.go: the response to a key.
//   - finish.go: the end of a chapter.
//   - playground.go: starting the playground.
//
// # Data and tests
//
// The folder chapters has the pages and the stubs, and testdata/cases has the direct cases. The tests of all the
// packages are here, because they need the embedded course. They try the judge on the right and wrong solutions in
// testdata/solutions. With -all, they also run each of those solutions in clusters.
package main
