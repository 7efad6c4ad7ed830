// Package timing tests how long requests and failovers take. It runs the shipped servers in virtual time, with the
// delays of [dbdb/tests/testkit/simcluster], so no result depends on the machine's speed.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Reading order
//
//   - roundtrips_test.go: counting the round trips and fsyncs of each kind of request.
//   - failover_test.go: the table of "make failover".
//   - elections_test.go: what causes an election, and what must not.
//   - stall_test.go: how long a leader waits for the disks of its followers.
//   - firewall_test.go: when a leader gives way because its followers cannot connect to it.
//   - sparedheartbeats_test.go: a firewall that cuts everything but the leader's heartbeats.
//   - fulldisk_test.go: a follower that cannot store the leader's snapshot.
//   - longtimeout_test.go: what --election-timeout changes, and what it must not change.
//   - status_test.go: what status says right after a failure.
//   - load_test.go: latency under load.
//   - weather_test.go: latency while the round trips change, under the load of steady_test.go.
package timing
