package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/kvstore/api"
	"dbdb/kvstore/usertext"
)

// This file has what dbdb recover tells the operator. The command sees only one node's log, so it never chooses a
// survivor, and never advises deleting data.

// Help has the commands of the manual's recovery.md, and each step that prevents a loss. Every message about a
// lost quorum leads here.
const Help = `Recover only if a majority of the voters are lost for good. If they are only
stopped or cut off, bring them back instead. Delete no data directory, but set it
aside: give it an unused name.

1. If dbdb status says that your cluster serves, do not recover. Otherwise export
   each running node, stop all nodes, and keep the lost ones from starting again.
     dbdb export --stale --http <address> --to <new file>
2. Run dbdb recover without --yes on each survivor, a node that has its data. Of
   your cluster's plans, take the highest term, and then the highest index.
   That plan says when a backup is the better choice.
3. Recover only one node. Writes that it lacks are lost, unless step 5 finds them.
     dbdb recover --data-dir <survivor> --yes
     dbdb recover --from <backup> --node-id <id> --data-dir <empty> --yes
4. Start that node with its usual command line.
5. Compare it with your last backup, and with each other node's data:
     dbdb export --data-dir <directory> --to <file>
     dbdb diff <file> > differences.jsonl
   Delete the lines that you do not want. A missing key may have been deleted on
   purpose, and a directory's last writes may never have been acknowledged. Then:
     dbdb import differences.jsonl
6. Set the other nodes' data aside. Start them with --join and the recovered
   node's HTTP address, in place of --bootstrap, or with a --peers that lists it.
   If a backup job reuses file names, move its old files away.

The manual explains each step. If a lost node returns, or a message names another
cluster, read "Two clusters" in the manual's recovery.md (in cmd/dbdb/docs,
installed under share/doc/dbdb).
`

// printPlan prints what will happen, what may be lost, and what runs at the members' addresses.
func (r *recovery) printPlan() {
	role := r.self.Role.String()
	if r.removed {
		role = "no member"
		r.printRemoval()
	}
	var dropped []string
	for _, m := range r.before.Members {
		if m.ID != r.self.ID {
			dropped = append(dropped, fmt.Sprintf("%s (%v, %s)", m.Name(), m.Role, m.RaftAddr))
		}
	}
	last, term := replay.LastEntry(r.state)
	fmt.Fprintf(r.Out, "%s (%s) becomes the only voter of a new cluster, with the data in %s.\n", r.self.Name(), role, usertext.Escape(r.DataDir))
	fmt.Fprintf(r.Out, "  old cluster:     %s\n", api.ShortCluster(r.cluster))
	fmt.Fprintf(r.Out, "  last log entry:  index %d, term %d\n", last, term)
	fmt.Fprintf(r.Out, "  dropped members: %s\n", cmp.Or(strings.Join(dropped, ", "), "none"))
	for _, st := range r.responders {
		fmt.Fprintf(r.Out, "  running:         %s at %s, in %s\n", st.Name, st.Addr, r.describeCluster(st))
	}
	fmt.Fprintf(r.Out, "Acknowledged writes that are missing from %s's log are lost, unless you import them later.\n", r.self.Name())
	fmt.Fprintf(r.Out, "Unacknowledged writes in %s's log may become committed.\n", r.self.Name())
	fmt.Fprintf(r.Out, "A backup of the old cluster may have writes that this log lacks, and is newer if the index in its last line is above %d, "+
		"unless it comes from export --data-dir.\n", last)
	fmt.Fprintf(r.Out, "Once %s serves, each node of the old cluster that calls it halts, even if a majority returns with later writes.\n", r.self.Name())
	if r.forming {
		fmt.Fprintf(r.Out, "%s stops waiting for a majority of --peers, and accepts writes alone.\n", r.self.Name())
	}
	fmt.Fprintln(r.Out, `Among the survivors of the same old cluster, choose the highest term, then the highest index: see "dbdb help recover".`)
	for _, warning := range r.warnings() {
		fmt.Fprintln(r.Out, "Warning: "+warning)
	}
}

func (r *recovery) printRemoval() {
	fmt.Fprintf(r.Out, "%s was removed from its cluster, or had not finished joining it. It lacks every later write.\n", r.self.Name())
}

// describeCluster names the cluster of a responder.
func (r *recovery) describeCluster(st server.Responder) string {
	switch {
	case st.Cluster == "":
		return "no cluster"
	case st.Cluster == r.cluster:
		return "the old cluster"
	case st.Leader != "":
		return "another cluster, " + api.ShortCluster(st.Cluster) + ", which serves"
	}
	return "another cluster, " + api.ShortCluster(st.Cluster)
}

// warnings returns the reasons to doubt that this node has the best copy of the data.
func (r *recovery) warnings() (warnings []string) {
	isForeign := func(st server.Responder) bool { return st.Cluster != "" && st.Cluster != r.cluster }
	if slices.ContainsFunc(r.responders, isForeign) {
		warnings = append(warnings, fmt.Sprintf("another cluster runs at the members' addresses. "+
			"It may be a restore, a recovery or an accident, and may have writes that %s lacks. "+
			`Before you give up either, read "Two clusters" in the manual's recovery.md.`, r.self.Name()))
	}
	// A responder's status has its last index, but not the term of its last entry. A deposed leader can have the higher
	// index and the worse log.
	for _, st := range r.survivors() {
		warnings = append(warnings, fmt.Sprintf("%[1]s is another survivor, and may have writes that %[2]s lacks. "+
			"Stop %[1]s, run dbdb recover there without --yes, and compare the last entries: first the term, then the index.", st.Name, r.self.Name()))
	}
	return warnings
}

// printNextSteps prints the last message of a recovery that has created the cluster with this ID.
func (r *recovery) printNextSteps(id string) {
	fmt.Fprintln(r.Out)
	if r.removed {
		r.printRemoval()
	}
	fmt.Fprintf(r.Out, "Done: %s is the only member of the new cluster %s.\n", r.self.Name(), api.ShortCluster(id))
	if len(r.warnings()) > 0 {
		fmt.Fprintf(r.Out, "Heed the warnings above first. If another node has better data, do not start %s: set its data aside, and skip these steps.\n", r.self.Name())
	}
	fmt.Fprintf(r.Out, nextSteps, r.self.Name())
}

// nextSteps are the rest of Help, with its numbers. They take the name of the recovered or restored node.
const nextSteps = `Keep the lost nodes from starting again. These steps of "dbdb help recover" remain:
4. Start %[1]s with its usual command line.
5. Compare it with your last backup and with each other node's data, and import the writes that it lacks.
6. Set the other nodes' data aside, and start them with --join and the HTTP address of %[1]s, in place of --bootstrap.
   If a backup job reuses file names, move its old files away, because an export replaces only its own cluster's backup.
`
