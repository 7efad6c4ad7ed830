package sim

// This file lets a script decide when the disks of a Stage write and sync. A slow disk queues a
// server's Saves, which are its requests to make state durable. The script then calls Write and Sync,
// and a crash between the two may lose the Saves. Methods identify a server by its number, starting at 1.

// Slow makes some of a server's disk operations wait:
//
//   - If log is set, WAL writes wait for Write, Sync or Fast.
//   - If snapshots is set, all work on snapshot files waits for Fast.
//   - If own is set, the snapshots that the server takes itself wait for Fast.
func (s *Stage) Slow(number int, log, snapshots, own bool) {
	n := s.node(number)
	n.logStalled = log
	n.snapshotsStalled = snapshots
	n.ownSnapshotsStalled = own
}

// Write makes a slow disk write the queued Saves to the WAL, without syncing them.
func (s *Stage) Write(number int) {
	n := s.node(number)
	wrote := s.writeQueuedSaves(n)
	if wrote {
		s.report(Noted, n, "%s's disk has written, without a sync", n.id)
	}
}

// writeQueuedSaves writes a server's queued Saves, and reports whether it has written any. It does
// nothing if the server is down, or if an earlier write still awaits its sync.
func (s *Stage) writeQueuedSaves(n *node) (wrote bool) {
	s.do(func() {
		writer := n.logWriter
		if n.up && len(writer.queue) > 0 && !writer.busy {
			wrote = true
			writer.busy = true // In a random run, scheduleWrite sets this flag.
			writer.write()
		}
	})
	return wrote
}

// Sync makes a slow disk sync the WAL. If no write awaits a sync, the disk first writes the queued
// Saves.
func (s *Stage) Sync(number int) {
	n := s.node(number)
	s.writeQueuedSaves(n)
	s.do(func() {
		if n.up && len(n.logWriter.batch) > 0 { // The batch holds the Saves that await a sync.
			s.report(Noted, n, "%s's disk has synced", n.id)
			n.logWriter.sync()
		}
	})
}

// Fast undoes Slow. The disk completes all operations that were waiting.
func (s *Stage) Fast(number int) { s.do(func() { s.node(number).resumeDisk() }) }

// resumeDisk makes a slow or hung disk work again, and resumes the operations that were waiting.
func (n *node) resumeDisk() {
	n.logStalled, n.snapshotsStalled, n.ownSnapshotsStalled = false, false, false
	if !n.up {
		return
	}
	for _, q := range n.snapshots.queues() {
		if resume := q.blocked; resume != nil {
			q.blocked = nil
			resume()
		}
	}
	awaitsSync := len(n.logWriter.batch) > 0
	if awaitsSync {
		n.logWriter.scheduleSync()
	} else {
		n.logWriter.scheduleWrite()
	}
}
