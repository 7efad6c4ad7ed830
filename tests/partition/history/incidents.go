package history

// This file names what a cluster goes through in a run. A fault is only a plan: a storm may kill many nodes or none,
// and a kill may find its victim already down. So a run counts each incident at the moment when it happens.

// Incident is something that has happened to the cluster. Its text is the label of its count in the report.
type Incident string

const (
	NoIncident   Incident = ""
	Partition    Incident = "network partitions"    // A working link between two nodes was cut, or got a firewall.
	Kill         Incident = "killed nodes"          // A running process ended at once, but its machine stayed on.
	Pause        Incident = "paused nodes"          // A running process was frozen.
	PowerLoss    Incident = "power losses"          // The machine of a running process lost its power.
	DiskFault    Incident = "hung or failing disks" // A disk stopped responding, or returned an error to its node.
	LeaderChange Incident = "changes of leader"     // An election was won by another node than the previous winner.
)

// Incidents lists the incidents in the order of the report.
var Incidents = []Incident{Partition, Kill, Pause, PowerLoss, DiskFault, LeaderChange}
