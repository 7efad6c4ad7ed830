// Package partition tests dbdb's guarantees on real nodes under combined faults, in the style of Jepsen.
//
// A run starts a cluster on a backend, and one workload per guarantee. While the workloads run, a nemesis
// injects faults. Each workload has a checker for its guarantee. A violation ends the run, and the
// report shows the operations that contradict each other.
//
// Reading order: run.go, history.go and httpclient.go; one workload, such as counter.go; nemesis.go and
// faults.go; the backends inprocess.go and processes_linux.go; report.go.
package partition
