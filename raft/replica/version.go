package replica

import (
	"fmt"

	"dbdb/raft"
)

// This file keeps a server from applying a command that it does not understand, which can happen
// when servers run different versions.

// checkVersion returns an error if e holds a command that only a newer version can apply. The
// replica must then stop, because it would serve stale reads if it skipped the command.
func (p *Replica) checkVersion(e raft.Entry) error {
	if e.Kind != raft.EntryCommand {
		return nil
	}
	checker, ok := p.cfg.StateMachine.(Checker)
	if !ok {
		return nil
	}
	if err := checker.Check(e.Data); err != nil {
		return fmt.Errorf("cannot apply index %d: %w", e.Index, err)
	}
	return nil
}
