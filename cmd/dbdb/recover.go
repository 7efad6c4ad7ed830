package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
	"dbdb/raft/wal"
)

// survivorTimeout is how long the other members may take to answer.
const survivorTimeout = 3 * time.Second

// recovery makes a survivor the only member of a new cluster, after a majority of its
// cluster is lost for good. Raft cannot do that: the lost servers may have acknowledged
// writes that the survivor never received.
type recovery struct {
	path    string
	stdout  io.Writer
	access  client.Access // to the other members
	cluster string        // the old one
	state   raft.Restored
	store   *kvstore.Store
	before  raft.Configuration
	self    raft.Member
}

// recoverCommand is dbdb recover. Without --yes it only prints what it would do.
func recoverCommand() client.Command {
	var path, name string
	var yes bool
	var to client.Access
	const usage = " --data-dir <path> [--node-id <id>] [--yes]"
	return client.Command{Name: "recover", Help: "recover from quorum loss: make a stopped node a one-node cluster", End: usage, Own: []cli.Flag{
		{Name: "data-dir", Value: "<path>", Help: "data directory of a stopped node", Set: cli.Text(&path)},
		{Name: "node-id", Value: "<id>", Help: "expected node ID (default: the one in the data directory)", Set: cli.Parsed(&name, nodeName)},
		{Name: "yes", NoEnv: true, Help: "apply the recovery; without this flag, only print the plan", Set: cli.Boolean(&yes)},
	}, Late: to.Flags(), Local: func(stdout io.Writer) error {
		if path == "" {
			return cli.Misuse("usage: dbdb recover"+usage, "--data-dir is missing")
		}
		if _, err := os.Stat(filepath.Join(path, "identity.json")); errors.Is(err, fs.ErrNotExist) {
			return cli.Exit(exitData, "%s cannot be recovered: there is no identity.json, so it is corrupt or not a data directory", path)
		}
		r := recovery{path: path, stdout: stdout, access: to}
		if err := r.read(wal.OS{}, name); err != nil {
			return err
		}
		if len(r.before.Members) == 1 {
			fmt.Fprintf(stdout, "Nothing to do: %s is the only member of cluster %s.\n", r.self.Name(), cluster.ShortCluster(r.cluster))
			return nil
		}
		if err := r.checkQuorumLost(); err != nil {
			return err
		}
		r.describe()
		if !yes {
			return cli.Exit(exitUsage, "nothing was changed: add --yes to proceed")
		}
		return r.rewrite(wal.OS{})
	}}
}

// read reads the directory of a member, without changing anything in it: an older dbdb must still be able
// to start the node. Without a name, the data may be that of any.
func (r *recovery) read(fsys wal.FS, name string) (err error) {
	dir, err := wal.Open(fsys, r.path, wal.Options{Node: cmp.Or(name, "?"), ReadOnly: true})
	if owner, wrong := errors.AsType[*wal.MismatchError](err); wrong && name == "" {
		dir, err = wal.Open(fsys, r.path, wal.Options{Node: owner.Have, ReadOnly: true})
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	r.state = dir.Log().Restored()
	if err := r.replay(dir); err != nil {
		return err
	}
	id, member := dir.Identity(), false
	r.cluster, r.before = id.Cluster, configurationOf(r.state)
	r.self, member = r.before.Member(id.NodeID())
	last, term := lastEntry(r.state)
	switch {
	case id.Cluster == "" || id.Founding || last == 0:
		return cli.Exit(exitData, "%s never belonged to a cluster: start %s with --peers, --bootstrap or --join", r.path, id.Node)
	case term > raft.MaxTerm-2: // one for the new configuration, and one for an election
		return cli.Exit(exitData, "%s cannot be recovered: its last entry has the maximum term", r.path)
	case !member:
		return cli.Exit(exitData, "%s was removed from the latest configuration in %s: recover another survivor", id.Node, r.path)
	}
	return nil
}

// replay rebuilds the store from the snapshot and the whole log, committed or not.
func (r *recovery) replay(dir *wal.Dir) error {
	r.store = kvstore.New()
	if r.state.Snapshot.Index != 0 {
		var install func()
		err := dir.Snapshots().Load(r.state.Snapshot, func(state io.Reader) (err error) {
			install, err = r.store.Restore(state)
			return err
		})
		if err != nil {
			return err
		}
		install()
	}
	for _, e := range r.state.Entries {
		if e.Kind != raft.EntryCommand || e.Index <= r.state.Snapshot.Index {
			continue
		}
		if err := r.store.Check(e.Data); err != nil {
			return err
		}
		r.store.Apply(e.Index, e.Data)
	}
	return nil
}

// rewrite makes the survivor the only voter of a new cluster. After a crash before the last step,
// it has no quorum, and a second recovery completes the first.
func (r *recovery) rewrite(fsys wal.FS) (err error) {
	dir, err := wal.Open(fsys, r.path, wal.Options{Node: r.self.Name()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	last, term := lastEntry(r.state)
	if nowLast, nowTerm := lastEntry(dir.Log().Restored()); nowLast != last || nowTerm != term {
		return cli.Exit(exitData, "%s ran during the recovery. Nothing was changed. Stop it, and try again", r.self.Name())
	}
	voter := r.self
	voter.Role = raft.Voter
	index := r.nextIndex(last)
	// The snapshot needs the most space, so it comes first: a full disk changes nothing.
	jump, err := prepareJump(dir, r.store, raft.Configuration{Members: []raft.Member{voter}, Version: r.before.Version}, index, term+1)
	if err != nil {
		return err
	}
	// With the new configuration but the old ID, the old cluster could have two leaders.
	id := newClusterID()
	if err := dir.SetCluster(id, false); err != nil {
		return err
	}
	// The term follows the last entry's: a forged message may have raised currentTerm to its limit.
	if err := dir.Log().SaveRecovered(raft.Save{Term: jump.Term}); err != nil {
		return err
	}
	if err := dir.Log().Save(jump); err != nil {
		return err
	}
	fmt.Fprintf(r.stdout, "The log index jumped to %d, so that fencing tokens keep rising.\n", index)
	fmt.Fprintf(r.stdout, "Done: %s is the only member of the new cluster %s. Start it with its old command line.\n", r.self.Name(), cluster.ShortCluster(id))
	return nil
}

// nextIndex is the first index of the new cluster.
func (r *recovery) nextIndex(last raft.Index) raft.Index {
	if index := clockIndex(); index > last {
		return index
	}
	fmt.Fprintln(r.stdout, "Warning: this clock is behind that of an earlier recovery, so the index jumps by a fixed amount.")
	return last + 1<<36 // more entries than a cluster appends in a week at full speed
}

// checkQuorumLost returns an error if the old cluster works, or would with this node. After a
// recovery there would be two clusters, and each would acknowledge writes that the other never
// sees.
func (r *recovery) checkQuorumLost() error {
	ctx, cancel := context.WithTimeout(r.access.In(context.Background()), survivorTimeout)
	defer cancel()
	have, running := 0, []string{}
	answers, refusal := statusOfAll(ctx, r.before, r.cluster)
	for _, st := range answers {
		if st.Leader != "" {
			return cli.Exit(exitData, "%s cannot be recovered: its cluster is available, and %s leads it. Nothing was changed. Start it as before, with its keys and tokens: %s", r.self.Name(), st.Leader, r.startLine())
		}
		if r.before.IsVoter(raft.NodeID(st.ID)) {
			have, running = have+1, append(running, st.Name)
		}
	}
	if refusal != nil {
		return cli.Exit(exitData, "%s cannot be recovered: %w. Nothing was changed. Stop that node, or try again", r.self.Name(), refusal)
	}
	if r.self.Role == raft.Voter {
		have++
	}
	if len(running) == 0 || have < r.before.Quorum() {
		return nil
	}
	others := strings.Join(running, ", ")
	return cli.Exit(exitData, "%[1]s cannot be recovered: with %[2]s running, %[3]d of %[4]d voters would be up, which is a quorum. Nothing was changed. Start it as before, with its keys and tokens: %[5]s\nIf the data of %[2]s is lost or unusable, stop %[2]s first",
		r.self.Name(), others, have, r.before.Voters(), r.startLine())
}

// startLine starts this node as the member that it is.
func (r *recovery) startLine() string {
	host, raftPort, _ := net.SplitHostPort(r.self.RaftAddr)
	_, httpPort, _ := net.SplitHostPort(r.self.HTTPAddr)
	line := fmt.Sprintf("dbdb --node-id %s --raft-port %s --http-port %s --data-dir %s", r.self.Name(), raftPort, httpPort, r.path)
	if !cluster.IsLoopback(host) {
		line += " --bind 0.0.0.0 --advertise-host " + host
	}
	return line
}

// describe prints what will happen, and what may be lost.
func (r *recovery) describe() {
	var dropped []string
	for _, m := range r.before.Members {
		if m.ID != r.self.ID {
			dropped = append(dropped, fmt.Sprintf("%s (%v, %s)", m.Name(), m.Role, m.RaftAddr))
		}
	}
	last, term := lastEntry(r.state)
	fmt.Fprintf(r.stdout, `%[1]s (%[2]v) becomes the only voter of a new cluster, with the data in %[3]s.
  last log entry:  index %[4]d, term %[5]d
  dropped members: %[6]s
Acknowledged writes that are missing from %[1]s's log are lost.
Unacknowledged writes in %[1]s's log may become committed.
The other members can return only as new nodes: delete their data, then start them with --join.
`, r.self.Name(), r.self.Role, r.path, last, term, strings.Join(dropped, ", "))
}

// lastEntry is the last entry of a log, or of the snapshot before it.
func lastEntry(disk raft.Restored) (raft.Index, raft.Term) {
	if n := len(disk.Entries); n > 0 {
		return disk.Entries[n-1].Index, disk.Entries[n-1].Term
	}
	return disk.Snapshot.Index, disk.Snapshot.Term
}
