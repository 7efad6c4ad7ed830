package workload

// This file checks the Go client's Update, which runs a function as a transaction. Update commits the function's writes
// only if the keys that the function read are unchanged, and otherwise calls the function again.
//
// Only the last attempt may take effect, and it must do so if Update succeeds. The reads of that attempt must show one
// state of the store, and every attempt must see its own writes. Package model judges most of this from the record.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"dbdb/httpapi/client"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/model"
	"dbdb/tests/partition/run"
	"dbdb/tests/verdict"
)

// maxFullAttempts is how often an Update tries all of its actions. Later attempts write only a key that no other user
// writes. On slow links, the Update would otherwise lose every conflict, and never end.
const maxFullAttempts = 3

var errAbandoned = errors.New("the function abandons its transaction")

// update performs the actions with Update, and records each attempt as a write.
//
// Update returns no log index, which the model needs. So the first action of every attempt sets the user's receipt
// key. A read of that key then shows whether the write took effect, and at which index.
func (u goUser) update(actions []model.Action) history.Outcome {
	receiptKey := fmt.Sprint(appPrefix, "receipt/", u.gen.id)
	actions = slices.Insert(actions, 0, model.Action{Kind: model.SetKey, Key: receiptKey, Condition: new(uint64)})
	actions = u.addReadOnlyKeys(actions)
	abandons := u.Running() && run.OneIn(5)

	var attempts [][]model.Action
	var lastReads []model.Entry
	op, err := u.call("Update", func(ctx context.Context) error {
		return u.client.Update(ctx, func(tx *client.Tx) (err error) {
			attempt := slices.Clone(actions)
			if len(attempts) >= maxFullAttempts {
				attempt = attempt[:1] // Only the receipt remains.
			}
			attempts = append(attempts, attempt)
			lastReads, err = u.runAttempt(tx, attempt)
			if err == nil && abandons {
				return errAbandoned
			}
			return err
		})
	})
	if len(attempts) == 0 {
		return op.Outcome
	}

	last := u.recordAttempts(op, attempts, err)
	if err == nil || err == errAbandoned {
		reads := &model.Read{Op: op.As("the reads of %s", last.Text), Guarantee: history.Atomicity, Entries: lastReads}
		recordRead(u.Env, u.gen, reads)
	}
	if err == nil {
		u.checkReceipt(last)
	}
	return op.Outcome
}

// addReadOnlyKeys adds up to two keys that the transaction reads, but does not write.
func (u goUser) addReadOnlyKeys(actions []model.Action) []model.Action {
	keys := u.gen.distinctKeys(rand.IntN(3))
	for _, key := range keys {
		isUsed := slices.ContainsFunc(actions, func(a model.Action) bool { return a.Key == key })
		if !isUsed {
			actions = append(actions, model.Action{Kind: model.CheckKey, Key: key, Condition: new(uint64)})
		}
	}
	return actions
}

// runAttempt performs the actions in tx, and returns what it has read. It changes the actions to match what it does:
//
//   - Each set gets a new value, so that the model can tell the attempts apart.
//   - If an action has a condition, its key is read first. The condition becomes the index that was read, because that
//     is the condition that Update must enforce.
func (u goUser) runAttempt(tx *client.Tx, actions []model.Action) ([]model.Entry, error) {
	for k := range actions {
		if actions[k].Kind == model.SetKey {
			actions[k].Value = u.gen.uniqueValue()
		}
	}
	var reads []model.Entry
	for k, a := range actions {
		if a.Condition != nil {
			found, err := u.readInTransaction(tx, a.Key)
			if err != nil {
				return nil, err
			}
			reads = append(reads, found)
			actions[k].Condition = &found.Index
		}
		switch a.Kind {
		case model.SetKey:
			tx.SetWithTTL(a.Key, a.Value, time.Duration(a.TTL)*time.Second)
			u.checkOwnWrite(tx, a)
		case model.DeleteKey:
			tx.Delete(a.Key)
			u.checkOwnWrite(tx, a)
		}
	}
	return reads, nil
}

// readInTransaction gets a key through tx, and records the read.
func (u goUser) readInTransaction(tx *client.Tx, key string) (model.Entry, error) {
	called := u.Now()
	e, err := tx.Get(key)
	found, err := entryOfGet(key, e, err)
	if err != nil {
		return model.Entry{}, err
	}
	op := history.Op{Client: u.String(), Text: "Tx.Get", Call: called, Return: u.Now(), Outcome: history.Succeeded}
	recordRead(u.Env, u.gen, &model.Read{Op: op, Guarantee: history.Linearizability, Entries: []model.Entry{found}})
	return found, nil
}

// checkOwnWrite requires tx to show the effect of an action that it has just performed.
func (u goUser) checkOwnWrite(tx *client.Tx, a model.Action) {
	found, err := tx.Get(a.Key)
	isMissing := errors.Is(err, client.ErrNotFound)
	wantMissing := a.Kind == model.DeleteKey
	if found.Value != a.Value || isMissing != wantMissing {
		evidence := u.Event(u.String(), "%v, then Tx.Get → %q, %v", a, found.Value, err)
		u.Violate(verdict.WrongResult, history.Atomicity, "a transaction does not see its own write", evidence)
	}
}

// recordAttempts records the attempts of an Update that returned err, and returns the last attempt. That attempt has
// the outcome of the whole call. The earlier attempts count as failed, so the model objects if they took effect.
func (u goUser) recordAttempts(op history.Op, attempts [][]model.Action, err error) model.Write {
	repeated := op.As("Update, in an attempt that it repeated")
	repeated.Outcome = history.Failed
	for _, attempt := range attempts[:len(attempts)-1] {
		u.Recorded.AddWrite(model.Write{Op: repeated, Guarantee: history.ExactlyOnce, Actions: attempt})
	}
	last := model.Write{Op: op, Guarantee: history.ExactlyOnce, Actions: attempts[len(attempts)-1]}
	if err != nil {
		last.Text += fmt.Sprintf(", which returned %q", err)
	}
	u.Recorded.AddWrite(last)
	return last
}

// checkReceipt requires the receipt key to have the value that an acknowledged Update gave it.
func (u goUser) checkReceipt(acknowledged model.Write) {
	receipt := acknowledged.Actions[0]
	read := u.read(receipt.Key)
	if read != nil && read.Entries[0].Value != receipt.Value {
		u.Violate(verdict.WrongResult, history.ExactlyOnce, "an acknowledged Update was lost",
			acknowledged.Describe(receipt.Key), read.Describe(receipt.Key))
	}
}
