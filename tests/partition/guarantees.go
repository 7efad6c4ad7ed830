package partition

// The names of the guarantees.
const (
	linearizability = "linearizability"
	atomicity       = "atomicity"
	exactlyOnce     = "exactly-once"
	watches         = "watches"
	locks           = "locks"
	fairness        = "fairness"
	ttls            = "ttls"
	backups         = "backups"
	replicas        = "replicas"
	progress        = "progress"
	status          = "status"
	stability       = "stability"
	quota           = "quota"
	failover        = "failover"
	membership      = "membership"
	upgrades        = "upgrades"
	honestErrors    = "errors"
	identity        = "identity"
	registrations   = "registrations"
)

// guarantee is a documented promise, with the workload that exercises and checks it.
type guarantee struct {
	Name, Promise string
	// workload runs until the run is over, and then makes its final checks on the healed cluster. It is nil if
	// useAPI covers the guarantee, or if faults check it themselves: see drills.go and mistakes.go.
	workload    func(*run)
	virtualOnly bool
}

func guarantees() []guarantee {
	return []guarantee{
		{linearizability, "Reads, scans, writes and compare-and-swap are linearizable", useAPI, false},
		{atomicity, "A transaction takes effect whole, and only if its conditions hold", nil, false},
		{exactlyOnce, "A write takes effect once, however late it is retried", sendLateCopies, false},
		{watches, "Watches are ordered, gap-free and current, and split no transaction", watchers, false},
		{locks, "Locks exclude each other, and fencing tokens rise", contenders, false},
		{fairness, "Lock waiters get their turns in order, and an unused turn ends", queueWaiters, false},
		{ttls, "Keys never expire early, and do expire", expiringKeys, false},
		{backups, "A backup restores to a consistent, current state", restoreBackups, false},
		{replicas, "All nodes end with the same keys, indexes and TTLs", compareReplicas, false},
		{progress, "A healthy, connected majority commits writes", checkProgress, false},
		{status, "Status agrees with what clients experience", pollStatus, false},
		{stability, "No node panics, exits, logs an error or leaks a goroutine", watchLogs, false},
		{quota, "Concurrent writers never exceed the storage quota", fillStore, true},
		{failover, "A leader's failure fails no request elsewhere, and a slow link is no failure", nil, true},
		{membership, "Nodes form one cluster, and an operator's mistakes do not damage it", nil, true},
		{upgrades, "New features work on every node as soon as the cluster has them", nil, true},
		{honestErrors, "An error of the Go client describes its own request", useGateway, true},
		{identity, "The Go client never mistakes another cluster for its own", replaceCluster, true},
		{registrations, "Live instances stay listed, dead ones expire, and no other key is touched", registerInstances, true},
	}
}
