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

// A goUser is a user that calls the Go client.
type goUser struct {
	*run.Env
	client *client.Client
	gen    *generator
}

func (u goUser) String() string { return fmt.Sprint("Go client ", u.gen.id) }

func (u goUser) get(key string) { u.read(key) }

// read gets a key, and returns the read that it has recorded. It returns nil if the call failed.
func (u goUser) read(key string) *model.Read {
	var found model.Entry
	op, err := u.call("Get", func(ctx context.Context) error {
		e, err := u.client.Get(ctx, key)
		found, err = entryOfGet(key, e, err)
		return err
	})
	if err != nil {
		return nil
	}
	read := &model.Read{Op: op, Guarantee: history.Linearizability, Entries: []model.Entry{found}}
	recordRead(u.Env, u.gen, read)
	return read
}

// scan calls Page if the query has a limit, and List otherwise. It drops the parts of the query that the method does not
// support, so that the model judges the response by what was really requested.
func (u goUser) scan(q model.Query) *model.Read {
	page := &model.Read{Guarantee: history.Linearizability}
	var entries []client.Entry
	var err error
	if q.Limit == 0 {
		page.Query = &model.Query{Prefix: q.Prefix}
		page.Op, err = u.call("List "+q.Prefix, func(ctx context.Context) (err error) {
			entries, err = u.client.List(ctx, q.Prefix)
			return err
		})
	} else {
		q.Exact = false
		page.Query = &q
		page.Stale = run.OneIn(8)
		options := client.PageOptions{
			Prefix: q.Prefix, After: q.After, Limit: q.Limit, KeysOnly: q.KeysOnly, Stale: page.Stale,
		}
		page.Op, err = u.call(fmt.Sprintf("Page %+v", options), func(ctx context.Context) (err error) {
			entries, page.More, err = u.client.Page(ctx, options)
			return err
		})
	}
	if err != nil {
		return nil
	}
	for _, e := range entries {
		page.Add(entryOf(e))
	}
	recordRead(u.Env, u.gen, page)
	return page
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
	op, err := u.call("Txn", func(ctx context.Context) (err error) {
		result, err = u.client.Txn(ctx, ops...)
		return err
	})

	w := model.Write{Op: op, Guarantee: history.ExactlyOnce, Actions: actions, Index: result.Index}
	problem, isClientError := errors.AsType[*client.Error](err)
	if isClientError && errors.Is(problem, client.ErrConditionFailed) {
		recordConflict(u.Env, u.gen, w, model.IndexOnly(problem.Key, problem.Index))
		return op.Outcome
	}
	if err != nil {
		w.Text += fmt.Sprintf(", which returned %q", err)
	}
	recordWrite(u.Env, w)
	return op.Outcome
}

// call runs fn, which calls one method of the client. It returns the call's times and outcome under the given
// description, and fn's error. A fault may cause many errors, but never a 400, because all calls are valid.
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
		op = client.Check(a.Key, 0) // A check always has a condition, which replaces the 0 below.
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
