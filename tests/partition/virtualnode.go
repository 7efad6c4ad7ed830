package partition

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/study/timeline"
	"dbdb/tests/testkit"
)

// errInjected is the error of a failing disk. A node may log it, and exit with it.
var errInjected = errors.New("injected I/O error")

// virtualNode is a machine with a disk, on which one process after another runs the shipped server.
type virtualNode struct {
	network  *simnet.Network
	host     netip.Addr
	config   dbdbtest.ServeConfig
	disk     *simdisk.Device
	log      testkit.Buffer
	process  *virtualProcess    // the newest one
	observer *timeline.Observer // nil unless the run records steps
}

// virtualProcess is one run of the server. Go cannot kill goroutines, so a crash cuts them off from their sockets,
// disk and log at one instant, and then lets them shut down unseen.
type virtualProcess struct {
	sockets   *simnet.Process
	log       io.Writer
	terminate context.CancelFunc
	exited    chan struct{}
	dead      atomic.Bool
}

// Write passes on the log lines of a process that lives.
func (p *virtualProcess) Write(line []byte) (int, error) {
	if p.dead.Load() {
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

// observe records the steps of a process for as long as it lives.
func (p *virtualProcess) observe(observer timeline.Observer, config *dbdbtest.ServeConfig) {
	record := observer.Record
	observer.Record = func(step timeline.Event) {
		if !p.dead.Load() {
			record(step)
		}
	}
	config.Tracer = observer.Trace
	config.Logger = slog.New(slog.NewMultiHandler(config.Logger.Handler(), observer))
}

func (n *virtualNode) addr() string { return fmt.Sprint(n.host, ":", n.config.HTTPPort) }

func (n *virtualNode) start() {
	ctx, terminate := context.WithCancel(context.Background())
	p := &virtualProcess{sockets: n.network.Start(n.host), log: &n.log, terminate: terminate, exited: make(chan struct{})}
	if testing.Verbose() || *debugLevel {
		p.log = io.MultiWriter(&n.log, os.Stdout)
	}
	n.process = p
	config := n.config
	config.Environment = dbdbtest.Environment{Listen: p.sockets.Listen, Dial: p.sockets.Dial, FS: n.disk.Mount(), Logger: p.logger()}
	if n.observer != nil {
		p.observe(*n.observer, &config)
	}
	go func() {
		defer close(p.exited)
		err := dbdbtest.Serve(ctx, config)
		if err != nil || ctx.Err() == nil {
			p.logger().Error("the process exited", "node", config.NodeID, "err", err)
		}
		p.sockets.Kill()
	}()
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
	if p == nil || p.dead.Swap(true) {
		return
	}
	n.recordStep(timeline.Crash, "the process ends")
	n.disk.Crash(policy)
	if policy == simdisk.KillProcess {
		p.sockets.Kill()
	} else {
		n.note("its machine has lost power")
		p.sockets.PowerOff()
	}
	p.terminate()
}

// stop is SIGTERM.
func (n *virtualNode) stop(bound time.Duration) {
	n.note("the node gets SIGTERM")
	p := n.process
	p.terminate()
	select {
	case <-p.exited:
	case <-time.After(bound):
		p.logger().Error(fmt.Sprint("the process did not stop within ", bound), "node", n.config.NodeID)
	}
	n.kill()
}
