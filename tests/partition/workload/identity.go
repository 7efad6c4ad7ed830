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
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// replacedKey is the lock's key in both clusters.
const replacedKey = "replaced"

// replaceCluster checks the guarantee once. It does so at the start of the run, while the lease's token is still a
// small index that the rival's cluster can reach quickly.
func replaceCluster(env *run.Env) {
	const (
		leaseTTL = 5 * time.Second
		maxToken = 100 // The rival needs up to one write for each index below the token.
	)
	link := &run.ClientLink{NoHandicaps: true}
	holder := env.NewClientAt(env.NodeAddr(firstNode), link)
	defer holder.Close()
	lease, err := holder.Lock(env.Ctx, replacedKey, client.LockOptions{TTL: leaseTTL, MaxWait: time.Second})
	if err != nil || lease.Token() > maxToken {
		return // A fault has failed the call, or the log is already too long. This seed goes without the check.
	}

	// In a new cluster, the rival gets the same key with the same index.
	rival, stopSuccessor := env.StartSuccessor()
	defer stopSuccessor()
	rivalWrite := writeUntilIndex(rival, lease.Token())
	env.Think(100 * time.Millisecond)

	// The holder's open connections go silent, and its new connections reach the rival's cluster.
	link.SendTo(cluster.SuccessorAddr)
	link.DropWrites()
	replaced := env.Event("the suite", "another cluster replaces that of the lease with the token %d", lease.Token())

	// After a whole TTL, the holder tries to use its lease, and to release it.
	env.Sleep(leaseTTL)
	leaseLivesOn := lease.Context().Err() == nil
	ctx, cancel := context.WithTimeout(env.Ctx, time.Second)
	defer cancel()
	_, checkErr := holder.Txn(ctx, lease.Check(), client.Set("guarded", ""))
	_ = lease.Release() // The release may fail, because the lease's cluster is gone.
	rivalRead := rival.Send(http.MethodGet, keyPath(replacedKey), "")

	env.Checked(history.Identity, 1)
	switch {
	case env.Ctx.Err() != nil: // The run was aborted, which cuts the sleep and the calls short.
	case leaseLivesOn:
		summary := fmt.Sprintf("a lease outlived its cluster by its TTL of %v: it renews another holder's key", leaseTTL)
		env.Violate(verdict.WrongResult, history.Identity, summary, rivalWrite, replaced)
	case checkErr == nil:
		summary := "another holder's key passed a lease's check"
		env.Violate(verdict.WrongResult, history.Identity, summary, rivalWrite, replaced)
	case rivalRead.Status == http.StatusNotFound:
		summary := "a release deleted another holder's key"
		gone := rivalRead.As("get → not found")
		env.Violate(verdict.WrongResult, history.Identity, summary, rivalWrite, replaced, gone)
	}
}

// writeUntilIndex has the rival overwrite the lock's key until its index reaches target. It returns the last write.
func writeUntilIndex(rival *run.HTTPClient, target uint64) history.Op {
	const ttlParameter = "?ttl=600" // The key has a TTL like a lock's key, but outlasts the check.
	var resp run.Response
	var index uint64
	for index < target && rival.Ctx.Err() == nil {
		resp = rival.Send(http.MethodPut, keyPath(replacedKey)+ttlParameter, "the rival")
		index = resp.Number("Dbdb-Index") // This is 0 after a failure, so the loop tries again.
	}
	return resp.Op
}
