package workload

// This file checks identity: if another cluster replaces a client's own cluster, an old lease never acts on the new
// cluster's keys.
//
// A lease recognizes its key by the key's index, which is also its fencing token. So the workload takes a lock, and
// gives a rival the same key with the same index in a second cluster. It then sends the holder's connections to that
// cluster. The lease must end, its check must fail, and its release must leave the rival's key alone.

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// replacedKey is the lock's key in both clusters.
const replacedKey = "replaced"

// replaceCluster runs once, at the start of the run, while indexes are still small.
func replaceCluster(r *run.Env) {
	const (
		leaseTTL = 5 * time.Second
		maxToken = 100 // The rival needs up to one write for each index below the token.
	)
	link := &run.Link{NoHandicaps: true}
	holder := r.NewClientAt(r.NodeAddr(0), link)
	defer holder.Close()
	lease, err := holder.Lock(r.Ctx, replacedKey, client.LockOptions{TTL: leaseTTL, MaxWait: time.Second})
	if err != nil || lease.Token() > maxToken {
		return // A fault or a slow start leaves this seed without a check.
	}
	rival, stopSuccessor := r.StartSuccessor()
	defer stopSuccessor()
	taken := writeUntilIndex(rival, lease.Token())
	r.Think(100 * time.Millisecond)

	// The holder's open connections go silent, and its new connections reach the rival's cluster.
	link.SendTo(rival.Addr)
	link.DropWrites()
	replaced := r.Event("nemesis", "another cluster replaces that of the lease with the token %d", lease.Token())

	r.Sleep(leaseTTL)
	leaseLivesOn := lease.Context().Err() == nil
	ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
	defer cancel()
	_, checkErr := holder.Txn(ctx, lease.Check(), client.Set("guarded", ""))
	_ = lease.Release() // The release may fail, because the lease's cluster is gone.
	after := rival.Send(http.MethodGet, keyPath(replacedKey), "")

	r.Checked(history.Identity, 1)
	switch {
	case r.Ctx.Err() != nil: // The run was aborted, which cuts the sleep and the calls short.
	case leaseLivesOn:
		summary := fmt.Sprintf("a lease outlived its cluster by its TTL of %v: it renews another holder's key", leaseTTL)
		r.Violate(verdict.WrongResult, history.Identity, summary, taken, replaced)
	case checkErr == nil:
		summary := "another holder's key passed a lease's check"
		r.Violate(verdict.WrongResult, history.Identity, summary, taken, replaced)
	case after.Status == http.StatusNotFound:
		summary := "a release deleted another holder's key"
		r.Violate(verdict.WrongResult, history.Identity, summary, taken, replaced, after.As("get → not found"))
	}
}

// writeUntilIndex has the rival overwrite the lock's key until the key's index reaches target. It returns the last write.
func writeUntilIndex(rival *run.HTTPClient, target uint64) history.Op {
	var resp run.Response
	var index uint64
	for index < target && rival.Ctx.Err() == nil {
		resp = rival.Send(http.MethodPut, keyPath(replacedKey)+"?ttl=600", "the rival")
		index = resp.Number("Dbdb-Index") // This is 0 after a failure, so the loop tries again.
	}
	return resp.Op
}
