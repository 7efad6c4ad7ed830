package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// profiled runs a measurement under the profiler.
func profiled(contestants []*contestant, measure func() error) (err error) {
	for _, c := range contestants {
		stop, startErr := c.profile()
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	return measure()
}

// profile samples the servers' stacks with perf(1) until stop is called, if c.profilePath is set.
func (c *cluster) profile() (stop func() error, err error) {
	if c.profilePath == "" {
		return func() error { return nil }, nil
	}
	pids := c.members(func(n *node) string { return strconv.Itoa(n.process.Pid) })
	// perf records while its command runs, and cat runs until its input is closed.
	cmd := exec.Command("perf", "record", "-g", "-F", "999", "--no-buildid", "-o", c.profilePath, "-p", pids, "--", "cat")
	var output bytes.Buffer
	cmd.Stderr, cmd.SysProcAttr = &output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return func() error {
		_ = input.Close()
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("perf: %w\n%s", err, &output)
		}
		fmt.Fprintf(os.Stderr, "perf report --no-children -g none --sort symbol -i %s\n", c.profilePath)
		return nil
	}, cmd.Start()
}
