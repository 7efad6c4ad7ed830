package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/raft"
	"dbdb/tests/partition/history"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/study/timeline"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/simnode"
)

// ErrInjected is the error of a failing disk. A node may log it, and exit with it.
var ErrInjected = errors.New("injected I/O error")

// Output says what becomes of the nodes' logs and steps.
type Output struct {
	Level      slog.Level
	Echo       bool                 // the logs also go to standard output
	RecordStep func(timeline.Event) // nil unless the run records steps
}

// VirtualNode is a simulated machine. Its disk and its log survive restarts of the server.
type VirtualNode struct {
	network  *simnet.Network
	Config   dbdbtest.ServeConfig
	output   Output
	Disk     *simdisk.Device
	Log      testkit.Buffer
	process  *virtualProcess    // the most recently started process
	observer *timeline.Observer // nil unless the run records steps
	// OnRule, if set, learns of each rule that the node's Raft follows. It must not block.
	OnRule func(raft.Rule)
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

func (p *virtualProcess) logger(level slog.Level) *slog.Logger {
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

// reportRules passes the rules that the process follows to onRule, until the process crashes.
func (p *virtualProcess) reportRules(onRule func(raft.Rule)) {
	trace := p.Config.Tracer
	p.Config.Tracer = func(e raft.Event) {
		if trace != nil {
			trace(e)
		}
		if onRule != nil && !p.HasCrashed() {
			onRule(e.Rule)
		}
	}
}

// Addr returns the address of the node's HTTP port.
func (n *VirtualNode) Addr() string { return fmt.Sprint(n.Config.Bind, ":", n.Config.HTTPPort) }

// Start runs a new server with the current Config.
func (n *VirtualNode) Start() {
	p := &virtualProcess{simnode.New(n.network, n.Disk, n.Config), &n.Log}
	if n.output.Echo {
		p.log = io.MultiWriter(&n.Log, os.Stdout)
	}
	n.process = p
	p.Config.Logger = p.logger(n.output.Level)
	if n.observer != nil {
		p.observe(*n.observer)
	}
	p.reportRules(n.OnRule)
	p.Start(context.Background(), func(err error) {
		p.logger(n.output.Level).Error("the process exited", "node", p.Config.NodeID, "err", err)
	})
}

// ResetConnections resets a share of the connections of the running process.
func (n *VirtualNode) ResetConnections(percent int) { n.process.Reset(percent) }

// SpareConnections chooses which of the node's open connections pass the firewalls.
func (n *VirtualNode) SpareConnections(isSpared func() bool) {
	n.process.Spare(func(netip.AddrPort) bool { return isSpared() })
}

// Note adds a line about a fault to the node's log and steps.
func (n *VirtualNode) Note(fault string) {
	slog.New(slog.NewTextHandler(n.process.log, nil)).Info("FAULT: "+fault, "node", n.Config.NodeID)
	n.recordStep(history.FaultStep, "FAULT: "+fault)
}

func (n *VirtualNode) recordStep(kind, text string) {
	if n.observer != nil {
		n.observer.Record(timeline.Event{Node: n.observer.Node, Kind: kind, Text: text})
	}
}

// Kill ends the process, like SIGKILL.
func (n *VirtualNode) Kill() { n.crash(simdisk.KillProcess) }

func (n *VirtualNode) crash(policy simdisk.CrashPolicy) {
	p := n.process
	if p == nil || p.HasCrashed() {
		return
	}
	p.Crash(policy)
	n.recordStep(timeline.Crash, "the process ends")
	if policy != simdisk.KillProcess {
		n.Note("its machine has lost power")
	}
}

// stop shuts the node down gracefully, like SIGTERM. It logs an error if the shutdown takes longer than bound.
func (n *VirtualNode) stop(bound time.Duration) {
	n.Note("the node gets SIGTERM")
	p := n.process
	p.Terminate()
	select {
	case <-p.Exited:
	case <-time.After(bound):
		p.logger(n.output.Level).Error(fmt.Sprint(DidNotStop, " within ", bound), "node", n.Config.NodeID)
	}
	n.Kill()
}
