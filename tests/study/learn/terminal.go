package main

import (
	"os"
	"os/exec"
	"time"

	"dbdb/tests/study/learn/course"
	"dbdb/tests/study/learn/display"

	"golang.org/x/term"
)

// pollPeriod is how often the session looks for a saved file.
const pollPeriod = 100 * time.Millisecond

// run begins an exercise and judges it. On a terminal, it then responds to keys and saves until the student quits.
func (s *session) run(selected []*course.Exercise) error {
	if err := s.book.Resume(); err != nil {
		return err
	}
	if err := s.start(selected); err != nil {
		return err
	}
	s.showVerdict()
	if term.IsTerminal(int(os.Stdin.Fd())) {
		s.interact()
	}
	return nil
}

func (s *session) interact() {
	defer s.closePlayground()
	stty("-icanon", "-echo") // A key now works without Enter.
	defer stty("icanon", "echo")
	keys := make(chan byte)
	go readKeys(keys)
	poll := time.Tick(pollPeriod)
	for {
		select {
		case <-s.ctx.Done():
			return
		case key := <-keys:
			if key == keyQuit {
				s.print("make learn resumes here. make learn RESTORE=1 restores the shipped code, and keeps yours.\n")
				return
			}
			if err := s.press(key); err != nil {
				s.print(display.Error(err))
			}
		case <-poll:
			if s.book.WasSaved() {
				s.showVerdict()
			}
		}
	}
}

// readKeys sends each key that is pressed. The end of the input counts as quitting.
func readKeys(keys chan<- byte) {
	key := make([]byte, 1)
	for {
		if _, err := os.Stdin.Read(key); err != nil {
			keys <- keyQuit
			return
		}
		keys <- key[0]
	}
}

func stty(args ...string) {
	cmd := exec.Command("stty", args...)
	cmd.Stdin = os.Stdin
	_ = cmd.Run() // Without stty, each key needs Enter.
}
