package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"dbdb/httpapi/client"
)

// goUser uses the Go client, whose retries must not apply a write twice.
type goUser struct {
	*run
	client *client.Client
	draw   *generator
}

func (u goUser) String() string { return fmt.Sprint("Go client ", u.draw.id) }

// call times one method of the client.
func (u goUser) call(method string, fn func(context.Context) error) (o op, err error) {
	ctx, cancel := u.callContext()
	defer cancel()
	o = u.record(u.String(), func() error {
		err = fn(ctx)
		return err
	})
	o.Text = method
	if e, hasFailed := errors.AsType[*client.Error](err); hasFailed && e.Status == http.StatusBadRequest {
		u.violate(honestErrors, "a valid call was rejected", o.as("%s → %v", method, err))
	}
	return o, err
}

func entryOf(e client.Entry) entry {
	return entry{key: e.Key, value: abbreviate(e.Value), index: e.Index, ttl: int(e.TTL / time.Second)}
}

// lookup converts the result of a Get, in which a missing key is an error.
func lookup(key string, e client.Entry, err error) (entry, error) {
	if errors.Is(err, client.ErrNotFound) {
		return entry{key: key}, nil
	}
	return entryOf(e), err
}

func (u goUser) get(key string) { u.fetch(key) }

// fetch returns nil if the call failed.
func (u goUser) fetch(key string) *read {
	var found entry
	o, err := u.call("Get", func(ctx context.Context) error {
		e, err := u.client.Get(ctx, key)
		found, err = lookup(key, e, err)
		return err
	})
	if err != nil {
		return nil
	}
	return u.recordRead(u.draw, &read{op: o, guarantee: linearizability, entries: []entry{found}})
}

func (u goUser) scan(q query) *read {
	q.exact = false
	page := &read{guarantee: linearizability, query: &q}
	var entries []client.Entry
	var err error
	if q.limit == 0 {
		q = query{prefix: q.prefix}
		page.op, err = u.call("List "+q.prefix, func(ctx context.Context) (err error) {
			entries, err = u.client.List(ctx, q.prefix)
			return err
		})
	} else {
		page.stale = oneIn(8)
		options := client.PageOptions{Prefix: q.prefix, After: q.after, Limit: q.limit, KeysOnly: q.keysOnly, Stale: page.stale}
		page.op, err = u.call(fmt.Sprintf("Page %+v", options), func(ctx context.Context) (err error) {
			entries, page.more, err = u.client.Page(ctx, options)
			return err
		})
	}
	if err != nil {
		return nil
	}
	for _, e := range entries {
		page.add(entryOf(e))
	}
	return u.recordRead(u.draw, page)
}

func (u goUser) write(actions []action) outcome {
	if u.running() && oneIn(2) {
		return u.update(actions)
	}
	var ops []client.Op
	for _, a := range actions {
		ops = append(ops, a.forClient())
	}
	var result client.Result
	o, err := u.call("Txn", func(ctx context.Context) (err error) {
		result, err = u.client.Txn(ctx, ops...)
		return err
	})
	var conflict *entry
	if e, hasFailed := errors.AsType[*client.Error](err); hasFailed && errors.Is(e, client.ErrConditionFailed) {
		conflict = new(indexOnly(e.Key, e.Index))
	} else if err != nil {
		o.Text += fmt.Sprintf(", which returned %q", err)
	}
	u.recordWrite(u.draw, write{op: o, guarantee: exactlyOnce, actions: actions, index: result.Index}, conflict)
	return o.Outcome
}

func (a action) forClient() (o client.Op) {
	switch a.kind {
	case setKey:
		o = client.Set(a.key, a.value).WithTTL(time.Duration(a.ttl) * time.Second)
	case deleteKey:
		o = client.Delete(a.key)
	case checkKey:
		o = client.Check(a.key, 0)
	}
	if a.condition != nil {
		o = o.If(*a.condition)
	}
	return o
}

var errAbandoned = errors.New("the function abandons its transaction")

// update runs actions through Update, and also reads keys that it does not write. Update returns no index, so the
// transaction also sets a receipt key, from which the user reads the index.
func (u goUser) update(actions []action) outcome {
	receipt := fmt.Sprint(appPrefix, "receipt/", u.draw.id)
	actions = slices.Insert(actions, 0, action{kind: setKey, key: receipt, condition: new(uint64)})
	for _, key := range u.draw.distinctKeys(rand.IntN(3)) {
		if !slices.ContainsFunc(actions, func(a action) bool { return a.key == key }) {
			actions = append(actions, action{kind: checkKey, key: key, condition: new(uint64)})
		}
	}
	const maxAttempts = 3 // on slow links, the other users would win every time
	abandons := u.running() && oneIn(5)
	var attempts [][]action
	var seen []entry
	o, err := u.call("Update", func(ctx context.Context) error {
		return u.client.Update(ctx, func(tx *client.Tx) (err error) {
			attempt := slices.Clone(actions)
			if len(attempts) >= maxAttempts {
				attempt = attempt[:1]
			}
			attempts = append(attempts, attempt)
			seen, err = u.runInTransaction(tx, attempt)
			if err == nil && abandons {
				return errAbandoned
			}
			return err
		})
	})
	if len(attempts) == 0 {
		return o.Outcome
	}
	last := &write{op: o, guarantee: exactlyOnce, actions: attempts[len(attempts)-1]}
	for _, attempt := range attempts[:len(attempts)-1] {
		repeated := o.as("Update, in an attempt that it repeated")
		repeated.Outcome = failed
		u.api.addWrite(write{op: repeated, guarantee: exactlyOnce, actions: attempt})
	}
	if err != nil {
		last.Text += fmt.Sprintf(", which returned %q", err)
	}
	u.api.addWrite(*last)
	if err == nil || err == errAbandoned {
		u.recordRead(u.draw, &read{op: o.as("the reads of %s", last.Text), guarantee: atomicity, entries: seen})
	}
	if err == nil {
		found := u.fetch(receipt)
		if found != nil && found.entries[0].value != last.actions[0].value {
			u.violate(exactlyOnce, "an acknowledged Update was lost", last.describe(receipt), found.describe(receipt))
		}
	}
	return o.Outcome
}

// runInTransaction performs the actions in tx, and first reads each key that has a condition. It updates actions with
// the values written and the conditions that Update must enforce.
func (u goUser) runInTransaction(tx *client.Tx, actions []action) (seen []entry, _ error) {
	for k := range actions {
		if actions[k].kind == setKey {
			actions[k].value = u.draw.uniqueValue()
		}
	}
	for k, a := range actions {
		if a.condition != nil {
			call := u.now()
			e, err := tx.Get(a.key)
			found, err := lookup(a.key, e, err)
			if err != nil {
				return nil, err
			}
			o := op{Client: u.String(), Text: "Tx.Get", Call: call, Return: u.now(), Outcome: succeeded}
			u.recordRead(u.draw, &read{op: o, guarantee: linearizability, entries: []entry{found}})
			seen = append(seen, found)
			actions[k].condition = &found.index
		}
		switch a.kind {
		case setKey:
			tx.SetWithTTL(a.key, a.value, time.Duration(a.ttl)*time.Second)
		case deleteKey:
			tx.Delete(a.key)
		case checkKey:
			continue
		}
		own, err := tx.Get(a.key)
		if own.Value != a.value || errors.Is(err, client.ErrNotFound) != (a.kind == deleteKey) {
			u.violate(atomicity, "a transaction does not see its own write", u.event(u.String(), "%v, then Tx.Get → %q, %v", a, own.Value, err))
		}
	}
	return seen, nil
}
