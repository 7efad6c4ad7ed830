package monitor

// This file has the advice that all messages about a disaster share. A node says what it sees, and leaves the
// choice to the operator, who can see all nodes.

// RecoveryAdvice is for a cluster without a quorum. It names no survivor, because a node cannot know which survivor
// has the most data. Even if all members that a node knows have lost their data, its log may lack newer members.
const RecoveryAdvice = `If a majority of the voters are lost for good, delete nothing, and follow "dbdb help recover"`

// twoClustersAdvice is for nodes that should form one cluster, but belong to two. Neither side can know which
// cluster has the data that the operator wants.
const twoClustersAdvice = "The newer cluster may be a restore, a recovery or an accident, and either cluster may have writes that the other lacks. " +
	`Delete nothing, and read "Two clusters" in the manual's recovery.md`
