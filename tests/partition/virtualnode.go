package partition

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/study/timeline"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simnode"
)

// errInjected is the error of a failing disk. A node may log it, and exit with it.
var errInjected = errors.New("injected I/O error")

// virtualNode is a simulated machine. Its disk and its log survive restarts of the server.
type virtualNode struct {
	network  *simnet.Network
	config   dbdbtest.ServeConfig
	disk     *simdisk.Device
	log      testkit.Buffer
	process  *virtualProcess    // the most recently started process
	observer *timeline.Observer // nil unless the run records steps
}

// virtualProcess is one run of the server, with its log.
type virtualProcess struct {
	*simnode.Process
	log io.Writer
}

// Write forwards log lines until the process crashes.
func (p *virtualProcess) Write(line []byte) (int, error) {
	if p.HasCrashed() {
		return len(line), nil
	}
	return p.log.Write(line)
}

func (p *virtualProcess) logger() *slog.Logger {
	level := slog.LevelInfo
	if *debugLevel && !isChild() {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(p, &slog.HandlerOptions{Level: level}))
}

// observe records the steps of a process until it crashes.
func (p *virtualProcess) observe(observer timeline.Observer) {
	record := observer.Record
	observer.Record = func(step timeline.Event) {
		if !p.HasCrashed() {
			record(step)
		}
	}
	p.Config.Tracer = observer.Trace
	p.Config.Logger = slog.New(slog.NewMultiHandler(p.Config.Logger.Handler(), observer))
}

func (n *virtualNode) addr() string { return fmt.Sprint(n.config.Bind, ":", n.config.HTTPPort) }

func (n *virtualNode) start() {
	p := &virtualProcess{simnode.New(n.network, n.disk, n.config), &n.log}
	if testing.Verbose() || *debugLevel {
		p.log = io.MultiWriter(&n.log, os.Stdout)
	}
	n.process = p
	p.Config.Logger = p.logger()
	if n.observer != nil {
		p.observe(*n.observer)
	}
	p.Start(context.Background(), func(err error) {
		p.logger().Error("the process exited", "node", p.Config.NodeID, "err", err)
	})
}

func (n *virtualNode) note(fault string) {
	slog.New(slog.NewTextHandler(n.process.log, nil)).Info("FAULT: "+fault, "node", n.config.NodeID)
	n.recordStep(faultStep, "FAULT: "+fault)
}

func (n *virtualNode) recordStep(kind, text string) {
	if n.observer != nil {
		n.observer.Record(timeline.Event{Node: n.observer.Node, Kind: kind, Text: text})
	}
}

func (n *virtualNode) kill() { n.crash(simdisk.KillProcess) }

func (n *virtualNode) crash(policy simdisk.CrashPolicy) {
	p := n.process
	if p == nil || p.HasCrashed() {
		return
	}
	p.Crash(policy)
	n.recordStep(timeline.Crash, "the process ends")
	if policy != simdisk.KillProcess {
		n.note("its machine has lost power")
	}
}

// stop shuts the node down gracefully, like SIGTERM. It logs an error if the shutdown takes longer than bound.
func (n *virtualNode) stop(bound time.Duration) {
	n.note("the node gets SIGTERM")
	p := n.process
	p.Terminate()
	select {
	case <-p.Exited:
	case <-time.After(bound):
		p.logger().Error(fmt.Sprint("the process did not stop within ", bound), "node", n.config.NodeID)
	}
	n.kill()
}
