package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dbdb/kvstore/cluster"
)

// This file has what dbdb recover tells the operator. The command sees only one node's log, so it never chooses a
// survivor, and never advises deleting data.

// RecoverHelp has the whole procedure, because an operator may not have the manual. Every message about a lost quorum
// or about two clusters leads here.
const RecoverHelp = `Recover only if a majority of the voters are lost for good. If they are only
stopped or cut off, bring them back instead. A survivor is a node that still has
its data. Writes that never reached the survivor that you recover are lost.

1. Keep clients away until step 8. Before you stop any node, save the keys of each
   running survivor, because its disk may be damaged. If an export fails, go on:
     dbdb export --stale --http <address> --to <new file>
   Copy your last backup too, so that no later export can replace it.
2. Run dbdb status against every running node. If the nodes belong to two clusters,
   read "Two clusters" below. If your cluster serves, do not recover. Otherwise:
   Stop all nodes. Keep the lost nodes from starting again, even if their hosts
   boot: with their data, they revive the old cluster.
3. On every survivor, run dbdb recover without --yes, and save the plan. That changes
   nothing, and prints the node's cluster and last log entry. A removed node needs
   --even-if-removed: make sure that its cluster does not live on elsewhere.
   If the plans name different clusters, first read "Two clusters" below.
   If the data of every survivor is corrupt, read "Backups" below.
4. Choose the survivor whose last entry has the highest term. Compare indexes
   only if the terms are equal. Do not choose by dbdb status, because the worse
   log can have the higher index. On that node, repeat the command with --yes.
5. If a lost node has come back with its data, now or later, read "Two clusters"
   before you touch it. Set the data of all other nodes aside: give the data
   directory a new, unused name or, if it is a mount point, move its contents into
   a new subfolder.
6. Start the recovered node with its old command line. If it refuses because of its
   --join, or its dbdb status reports a split brain, read "Two clusters". Check your
   keys, as "Backups" explains.
7. Start the others with --join and the recovered node's HTTP address, in place
   of --bootstrap. A node with --peers needs --join too, unless its list has that
   address. Nodes that do not know that address can form an empty cluster.
8. Let the clients return. Rename your usual backup file, because scheduled exports
   may refuse to replace it. Delete the old data only once you miss nothing.

Backups: a backup or an export may be newer than the survivor. Its last line has a
field such as "since":"3f2a91bc-812", which names its cluster and its index. Among
the files that have all keys of the plan's old cluster, take the highest index.
* If that index is higher than the plan's, the file has writes that the survivor
  lacks. Run dbdb import --exact with the file in step 6. An export of step 1 also
  needs --force, and is safe here, because it is newer than the recovered keys.
* Otherwise compare the file with the recovered keys all the same. A survivor that
  was cut off as the leader can have the higher index, and still lack writes.
* If no survivor can be recovered, restore the file into a new cluster, as the
  manual's backup.md explains.

Starting again from another survivor loses every write since the first recovery.
So keep clients away, and run dbdb export. Then stop all nodes, set their data aside,
copy back that survivor's data, and repeat steps 3 to 7. Do not import the new export
in step 6, although its index is higher. Afterwards, import only the keys that you
need, because an import overwrites the survivor's values: delete the other keys'
lines, keep the file's last line, and do not use --exact. Keys that you had deleted
may be back, so delete them again before step 8.

Two clusters: their logs cannot be compared. If both have served, either may have
writes that the other lacks, so save both before you give one up.
a. Keep clients away. Export each cluster into a new file, as in step 1. If a node
   refuses to start because of its --join, start it without that flag.
   A lost node that has returned without a quorum cannot be exported. Stop it, and
   compare its plan with the saved plans, as in step 4. If it is the best survivor,
   start again from it, as above.
b. Compare the exports, find out how the newer cluster began, and choose one to keep.
   * A restore or dbdb recover was meant to replace the older cluster. Keep the
     replacement, unless the older cluster has more of the writes that you need, as
     after a recovery during a partition. If you keep the older cluster, fencing
     tokens fall: reset the highest token in each resource that checks them.
   * Nodes without data may have formed a cluster by accident, even after a recovery.
     Keep the cluster that has your keys, even if it has no quorum.
c. Stop all nodes of the cluster that you give up, and set their data aside as in
   step 5. Do not recover them.
d. Start the nodes of the cluster that you keep. If they do not form a quorum,
   recover one of them, from step 2. Otherwise run dbdb members remove for each
   stopped node that dbdb members lists, and let the stopped nodes join as in step 7.
e. From the other cluster's export, import only the keys that you need, as above.
   Ignore any advice to use --advance-index. Then let the clients return.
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
	last, term := lastEntry(r.state)
	fmt.Fprintf(r.Out, "%s (%s) becomes the only voter of a new cluster, with the data in %s.\n", r.self.Name(), role, r.DataDir)
	fmt.Fprintf(r.Out, "  old cluster:     %s\n", cluster.ShortCluster(r.cluster))
	fmt.Fprintf(r.Out, "  last log entry:  index %d, term %d\n", last, term)
	fmt.Fprintf(r.Out, "  dropped members: %s\n", cmp.Or(strings.Join(dropped, ", "), "none"))
	for _, st := range r.responders {
		fmt.Fprintf(r.Out, "  running:         %s at %s, in %s\n", st.Name, st.addr, r.describeCluster(st))
	}
	fmt.Fprintf(r.Out, "Acknowledged writes that are missing from %s's log are lost.\n", r.self.Name())
	fmt.Fprintf(r.Out, "Unacknowledged writes in %s's log may become committed.\n", r.self.Name())
	fmt.Fprintf(r.Out, "A backup of the old cluster may have writes that this log lacks, and is newer if the index in its last line is above %d.\n", last)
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
func (r *recovery) describeCluster(st responder) string {
	switch {
	case st.Cluster == "":
		return "no cluster"
	case st.Cluster == r.cluster:
		return "the old cluster"
	case st.Leader != "":
		return "another cluster, " + cluster.ShortCluster(st.Cluster) + ", which serves"
	}
	return "another cluster, " + cluster.ShortCluster(st.Cluster)
}

// warnings returns the reasons to doubt that this node has the best copy of the data.
func (r *recovery) warnings() (warnings []string) {
	isForeign := func(st responder) bool { return st.Cluster != "" && st.Cluster != r.cluster }
	if slices.ContainsFunc(r.responders, isForeign) {
		warnings = append(warnings, fmt.Sprintf("another cluster runs at the members' addresses. "+
			"It may be a restore, a recovery or an accident, and may have writes that %s lacks. "+
			`Before you give up either, read "Two clusters" in "dbdb help recover".`, r.self.Name()))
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
	fmt.Fprintf(r.Out, "Done: %s is the only member of the new cluster %s.\n", r.self.Name(), cluster.ShortCluster(id))
	if len(r.warnings()) > 0 {
		fmt.Fprintf(r.Out, "Heed the warnings above first. If another node has better data, do not start %s: set its data aside, and skip these steps.\n", r.self.Name())
	}
	if r.removed {
		fmt.Fprintf(r.Out, removedNextSteps, r.self.Name())
	} else {
		fmt.Fprintf(r.Out, nextSteps, r.self.Name(), r.self.HTTPAddr)
	}
}

// nextSteps takes the recovered node's name and HTTP address.
const nextSteps = `1. Keep clients away, and keep the lost nodes from starting again with their data.
   If one has come back, it may have later writes: first read "Two clusters" in "dbdb help recover".
   Stop the other nodes, and set their data aside, but do not delete it.
2. Start %[1]s with its old command line, and check your keys. If it has moved, use its new address here and in step 3.
3. Start the others with --join %[2]s, in place of --bootstrap.
   A node with --peers needs --join too, unless its list has %[2]s. Otherwise they can form an empty cluster.
If keys are missing, "dbdb help recover" says how to start again from another survivor.
`

// removedNextSteps takes the recovered node's name. Any node of the old cluster may have later writes than a removed node.
const removedNextSteps = `1. Keep clients away. Keep the data of every other node, because it may have those writes.
2. Start %[1]s with its old command line, and check your keys.
3. Add new nodes with --join and the HTTP address of %[1]s.
If another survivor turns up, "dbdb help recover" says how to start again from it.
`
