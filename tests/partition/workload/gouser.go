package workload

// This file sends a user's gets, scans and writes through the Go client, and records the results for package model.
//
// The Go client retries a call whose response is lost. Each write must still take effect at most once, and exactly once
// if the call succeeds. update.go has the writes that go through Client.Update.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// A goUser is a user (see users.go) that calls the Go client.
type goUser struct {
	*run.Env // the run, which has the clock and takes the verdicts

	client *client.Client
	gen    *generator
}

func (u goUser) String() string { return fmt.Sprint("Go client ", u.gen.id) }

func (u goUser) get(key string) { u.read(key) }

// read gets a key, and returns the read that it has recorded. It returns nil if the call failed.
func (u goUser) read(key string) *model.Read {
	var found model.Entry
	op, err := u.call("Get", func(ctx context.Context) error {
		e, getErr := u.client.Get(ctx, key)
		found, getErr = entryOfGet(key, e, getErr)
		return getErr
	})
	if err != nil {
		return nil
	}
	read := &model.Read{Op: op, Guarantee: history.Linearizability, Entries: []model.Entry{found}}
	addReadToHistory(u.Env, u.gen, read)
	return read
}

// scan calls List or Page, and returns the read that it has recorded. It returns nil if the call failed.
func (u goUser) scan(q model.Query) *model.Read {
	if q.Limit == 0 {
		return u.list(q.Prefix)
	}
	return u.page(q)
}

// list reads all keys that have a prefix. List has no other options.
func (u goUser) list(prefix string) *model.Read {
	var entries []client.Entry
	op, err := u.call("List "+prefix, func(ctx context.Context) (listErr error) {
		entries, listErr = u.client.List(ctx, prefix)
		return listErr
	})
	if err != nil {
		return nil
	}
	read := &model.Read{Op: op, Guarantee: history.Linearizability, Query: &model.Query{Prefix: prefix}}
	u.recordScan(read, entries)
	return read
}

// page reads one page of keys. Some pages are stale reads, which a node serves without asking the leader.
func (u goUser) page(q model.Query) *model.Read {
	q.Exact = false // Page has no such option, and the model must judge what was really requested.
	isStale := run.OneIn(8)
	options := client.PageOptions{Prefix: q.Prefix, After: q.After, Limit: q.Limit, KeysOnly: q.KeysOnly, Stale: isStale}
	var entries []client.Entry
	var more bool
	op, err := u.call(fmt.Sprintf("Page %+v", options), func(ctx context.Context) (pageErr error) {
		entries, more, pageErr = u.client.Page(ctx, options)
		return pageErr
	})
	if err != nil {
		return nil
	}
	read := &model.Read{Op: op, Guarantee: history.Linearizability, Query: &q, More: more, Stale: isStale}
	u.recordScan(read, entries)
	return read
}

// recordScan adds the entries to a read, and records the read.
func (u goUser) recordScan(read *model.Read, entries []client.Entry) {
	for _, e := range entries {
		read.Add(entryOf(e))
	}
	addReadToHistory(u.Env, u.gen, read)
}

// write sends the actions with Txn. While the faults last, it uses Update for half of the writes.
func (u goUser) write(actions []model.Action) history.Outcome {
	if u.Running() && run.OneIn(2) {
		return u.update(actions)
	}
	var ops []client.Op
	for _, a := range actions {
		ops = append(ops, clientOp(a))
	}
	var result client.Result
	op, err := u.call("Txn", func(ctx context.Context) (txnErr error) {
		result, txnErr = u.client.Txn(ctx, ops...)
		return txnErr
	})

	w := model.Write{Op: op, Guarantee: history.ExactlyOnce, Actions: actions, Index: result.Index}
	problem, isClientError := errors.AsType[*client.Error](err)
	if isClientError && errors.Is(problem, client.ErrConditionFailed) {
		addConflictToHistory(u.Env, u.gen, w, model.IndexOnly(problem.Key, problem.Index))
		return op.Outcome
	}
	if err != nil {
		w.Text += fmt.Sprintf(", which returned %q", err)
	}
	addWriteToHistory(u.Env, w)
	return op.Outcome
}

// call runs fn, which calls one method of the client. It returns the call's times and outcome under the given
// description, and fn's error. It reports a violation if the error is a 400: all calls are valid, and no fault can
// change that.
func (u goUser) call(description string, fn func(context.Context) error) (op history.Op, err error) {
	ctx, cancel := u.CallContext()
	defer cancel()
	op = u.Record(u.String(), func() error {
		err = fn(ctx)
		return err
	})
	op.Text = description
	problem, isClientError := errors.AsType[*client.Error](err)
	if isClientError && problem.Status == http.StatusBadRequest {
		u.Violate(verdict.WrongResult, history.Errors, "a valid call was rejected", op.As("%s → %v", description, err))
	}
	return op, err
}

// clientOp converts an action of the model to an operation of the Go client.
func clientOp(a model.Action) (op client.Op) {
	switch a.Kind {
	case model.SetKey:
		op = client.Set(a.Key, a.Value).WithTTL(time.Duration(a.TTL) * time.Second)
	case model.DeleteKey:
		op = client.Delete(a.Key)
	case model.CheckKey:
		return client.Check(a.Key, *a.Condition) // A check always has a condition.
	}
	if a.Condition != nil {
		op = op.If(*a.Condition)
	}
	return op
}

// entryOf converts an entry of the Go client to an entry of the model.
func entryOf(e client.Entry) model.Entry {
	return model.Entry{Key: e.Key, Value: model.Abbreviate(e.Value), Index: e.Index, TTL: int(e.TTL / time.Second)}
}

// entryOfGet converts the results of a Get. To the client, a missing key is an error. To the model, it is an entry with
// index 0.
func entryOfGet(key string, e client.Entry, err error) (model.Entry, error) {
	if errors.Is(err, client.ErrNotFound) {
		return model.Entry{Key: key}, nil
	}
	return entryOf(e), err
}
