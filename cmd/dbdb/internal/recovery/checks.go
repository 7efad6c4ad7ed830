package recovery

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/kvstore/hostport"
	"dbdb/kvstore/usertext"
	"dbdb/raft"
)

// This file keeps a recovery from running beside its old cluster, which would cause split brain. Another cluster at
// the members' addresses is usually no reason to refuse: it may be an accident, and the survivor may have the only good
// copy.

// survivorTimeout bounds the probes of the other members.
const survivorTimeout = 3 * time.Second

// checkQuorumLost fills in r.responders, and corrects r.cluster by them. It fails if the old cluster has a quorum, or
// would have one with this node.
func (r *recovery) checkQuorumLost(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, survivorTimeout)
	defer cancel()
	r.responders, err = server.Survey(ctx, r.Client, r.before)
	r.cluster = r.oldCluster()
	isTwin := func(st server.Responder) bool { return st.ID == string(r.self.ID) }
	if slices.ContainsFunc(r.survivors(), isTwin) {
		return r.refusal("it is running, so this directory is a copy", "Do not start the copy: "+server.CopyAdvice(r.DataDir))
	}
	if witness, found := r.leaderWitness(); found {
		return r.refusalBesideLeader(witness)
	}
	if err != nil {
		return r.refusal(err.Error(), "Stop that node, or try again")
	}
	var running []string
	for _, st := range r.survivors() {
		if r.before.IsVoter(raft.NodeID(st.ID)) {
			running = append(running, st.Name)
		}
	}
	have := len(running)
	if r.self.Role == raft.Voter {
		have++
	}
	if len(running) == 0 || have < r.before.Quorum() {
		return nil
	}
	others := strings.Join(running, ", ")
	refusal := r.refusal(fmt.Sprintf("with %s running, %d of %d voters would be up, which is a quorum", others, have, r.before.Voters()), r.startAdvice())
	return cli.WithHint(refusal, fmt.Sprintf("If the data of %[1]s is lost or unusable, stop %[1]s first", others))
}

// oldCluster returns the ID of the cluster whose configuration this node has. That is the directory's ID, unless a
// recovery was interrupted after it had changed the ID. The other members then still run in a cluster that this node
// has noted as replaced.
func (r *recovery) oldCluster() string {
	for _, st := range r.responders {
		id := raft.NodeID(st.ID)
		_, isMember := r.before.Member(id)
		if isMember && id != r.self.ID && slices.Contains(r.replaces, st.Cluster) {
			return st.Cluster
		}
	}
	return r.cluster
}

// checkFirstRecovery fails if another survivor has been recovered, and runs. The two new clusters would never call
// each other, so both would serve. Only a recovery takes a member's ID, with its random part, into another cluster.
func (r *recovery) checkFirstRecovery() error {
	for _, st := range r.responders {
		_, wasMember := r.before.Member(raft.NodeID(st.ID))
		hasLeft := st.Cluster != "" && st.Cluster != r.cluster
		if wasMember && hasLeft {
			return r.refusal(fmt.Sprintf("%s has already been recovered, and runs at %s", st.Name, st.Addr),
				`Recover only one survivor, and go on with step 5 of "dbdb help recover". `+
					"If that recovery was interrupted, or you want to give it up, stop its nodes first")
		}
	}
	return nil
}

// survivors returns the responders of the old cluster. They may have joined after this node's last log entry.
func (r *recovery) survivors() []server.Responder {
	return slices.DeleteFunc(slices.Clone(r.responders), func(st server.Responder) bool { return st.Cluster != r.cluster })
}

// leaderWitness returns a survivor that knows a working leader. It prefers the leader itself, whose configuration is
// the newest.
func (r *recovery) leaderWitness() (witness server.Responder, found bool) {
	for _, st := range r.survivors() {
		if st.Leader == st.Name {
			return st, true
		}
		if st.Leader != "" {
			witness, found = st, true
		}
	}
	return witness, found
}

// refusalBesideLeader tells the operator how this node can return to the cluster that the witness belongs to.
func (r *recovery) refusalBesideLeader(witness server.Responder) error {
	reason := fmt.Sprintf("its cluster is available, and %s leads it", witness.Leader)
	if witness.Lists(r.self.ID) {
		return r.refusal(reason, r.startAdvice())
	}
	return r.refusal(fmt.Sprintf("%s. %s does not list this node as a member", reason, witness.Name),
		"To add this node again, set its data aside, and start it empty with --join "+usertext.ShellQuote(witness.Addr))
}

func (r *recovery) refusal(reason, advice string) error {
	return refusef("%s cannot be recovered: %s. Nothing was changed. %s", r.self.Name(), reason, advice)
}

// startAdvice says to restart this node, with its command line if the configuration has its addresses.
func (r *recovery) startAdvice() string {
	const advice = "Start it as before, with its keys and tokens"
	if r.removed {
		return advice
	}
	return advice + ": " + r.startCommand()
}

// startCommand is the command line that restarts this member.
func (r *recovery) startCommand() string {
	host, raftPort, _ := net.SplitHostPort(r.self.RaftAddr)
	_, httpPort, _ := net.SplitHostPort(r.self.HTTPAddr)
	line := fmt.Sprintf("dbdb --node-id %s --raft-port %s --http-port %s --data-dir %s", r.self.Name(), raftPort, httpPort, usertext.ShellQuote(r.DataDir))
	if !hostport.IsLoopback(host) {
		line += " --bind 0.0.0.0"
		if !net.ParseIP(host).IsUnspecified() {
			line += " --advertise-host " + host
		}
	}
	return line
}
