package api

const (
	// In a request, ClusterHeader names the cluster that the client expects. In the response, it names
	// the node's cluster.
	ClusterHeader = "Dbdb-Cluster"
	// A client sends AnyCluster to learn a node's cluster without expecting a particular one.
	AnyCluster = "*"

	// SoleVoterHeader is in the response to /readyz if the node is the only voter of a cluster, or is starting as
	// such. It names that cluster. A node that is not ready is then about to serve, because it needs no other node.
	SoleVoterHeader = "Dbdb-Sole-Voter"
	// NewCluster stands for the ID of a cluster that its founder has yet to create.
	NewCluster = "new"
)
