// Package latency checks the guarantee "latency": a request takes little longer than the round trips and fsyncs that it
// needs. In virtual time, computation is free, so a request has no reason to wait for anything else.
//
// A drill (a scripted fault) of package nemesis creates a [Load], starts some kinds of request, and calls [Load.Measure].
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - The work of a request is the round trips, fsyncs and bytes that it must wait for, one after the other.
//   - The ideal time of a request is the time that its work takes.
//   - The bound of a request is its ideal time, plus allowances. A request that exceeds its bound is late.
//   - A sample is a request that began during the measurement, together with its bound.
//   - A kind is a group of requests that are judged together, such as "writes at a follower".
//
// # Files
//
//	load.go      sends requests at steady rates, and times them
//	requests.go  the writes, reads and renewals of a load
//	wakeups.go   the long polls and watches of a load, which wait for a write
//	goclient.go  the writes and locks of a load's Go clients
//	work.go      the work of each request, and its ideal time
//	bound.go     the bounds, and the judge of the timed requests
package latency
