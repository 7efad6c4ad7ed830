// Package simnode runs the shipped server as a process that can crash, inside a testing/synctest bubble.
// The caller owns the network and the disk, and so chooses their speed and their faults.
//
// This package is dbdb's own, and promises nothing to other programs.
package simnode

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
)

// Process is one run of the server. Go cannot kill goroutines, so a crash cuts them off from their sockets and
// their disk at one instant, and then lets them shut down unseen.
type Process struct {
	*simnet.Process
	Config    dbdbtest.ServeConfig // the caller may change it before Start
	Terminate context.CancelFunc   // stops the server gracefully, like SIGTERM
	Exited    chan struct{}        // closed once the server has returned

	disk    *simdisk.Device
	crashed atomic.Bool
}

// New prepares a process on the host that config.Bind names.
func New(network *simnet.Network, disk *simdisk.Device, config dbdbtest.ServeConfig) *Process {
	sockets := network.Start(netip.MustParseAddr(config.Bind))
	config.Listen, config.Dial = sockets.Listen, sockets.Dial
	config.FS = disk.Mount()
	return &Process{Process: sockets, Config: config, Exited: make(chan struct{}), disk: disk}
}

// Start runs the server in the background, until ctx ends. It calls fail if the server fails, or stops by itself.
func (p *Process) Start(ctx context.Context, fail func(error)) {
	ctx, p.Terminate = context.WithCancel(ctx)
	go func() {
		defer close(p.Exited)
		err := dbdbtest.Serve(ctx, p.Config)
		if err == nil && ctx.Err() == nil {
			err = errors.New("the server stopped by itself")
		}
		if err != nil && !p.HasCrashed() {
			fail(err)
		}
		p.Kill()
	}()
}

// Crash ends the process at once. With [simdisk.KillProcess], the host closes the process's connections. Every
// other policy is a power loss, after which the peers hear only silence.
func (p *Process) Crash(policy simdisk.CrashPolicy) {
	p.crashed.Store(true)
	p.disk.Crash(policy)
	if policy == simdisk.KillProcess {
		p.Kill()
	} else {
		p.PowerOff()
	}
	p.Terminate()
}

// HasCrashed reports whether Crash was called. Ignore what a crashed process logs or traces.
func (p *Process) HasCrashed() bool { return p.crashed.Load() }
