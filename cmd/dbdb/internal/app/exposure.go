package app

import (
	"fmt"
	"strings"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/raft/wal"
)

// This file keeps a node from serving strangers by mistake. Whoever reaches the HTTP port without a token can delete
// all keys, and whoever reaches the Raft port without the cluster key can destroy the cluster.

const adviceForANewNode = `Either generate the secrets with "dbdb key > cluster.key" and "dbdb key > tokens", copy both files to all nodes,
and start each with --cluster-key cluster.key --token-file tokens (DBDB_CLUSTER_KEY, DBDB_TOKEN_FILE).
Or, if everyone who reaches the node may read and destroy its data, add --insecure (DBDB_INSECURE=true).`

const adviceForAMember = `This node has data. If its cluster runs without these secrets, set DBDB_INSECURE=true to start it.
Afterwards, secure all nodes together, because a cluster key on only one node splits the cluster:
see "Secure a running cluster" in the manual's security.md. If the other nodes have the secrets, give it the same files.`

const adviceWithoutTokens = `Give it the other nodes' token file, or a new one from "dbdb key > tokens", with --token-file (DBDB_TOKEN_FILE).
Or, if its clients have no token yet, and everyone who reaches the node may read and destroy its data, set DBDB_INSECURE=true.`

// checkExposure fails if other hosts could use the node without credentials, unless the operator allows that.
func (o *options) checkExposure() error {
	missing := o.MissingSecrets()
	if len(missing) == 0 || o.insecure {
		return nil
	}
	problem := fmt.Sprintf("other hosts can reach --bind %s, so the node needs %s", o.Bind, strings.Join(missing, " and "))
	if len(o.unknownEnv) > 0 { // One of them may be a misspelled variable for a secret.
		problem += "; it ignores the unknown " + strings.Join(o.unknownEnv, ", ")
	}
	if o.ClusterKey != nil { // Tokens split no cluster, and the advice for a member would open a secured one.
		return cli.Misuse(adviceWithoutTokens, "%s", problem)
	}
	if wal.Exists(o.DataDir) {
		return cli.Misuse(adviceForAMember, "%s", problem)
	}
	return cli.Misuse(adviceForANewNode, "%s", problem)
}
