package workload

// This file checks the Go client's Update, which runs a function as a transaction. Each call of that function is an
// attempt. Update commits an attempt's writes if the keys that it read are unchanged, and otherwise makes another
// attempt. The function may also abandon the transaction, by returning an error.
//
// Update makes three promises:
//
//   - Only the last attempt may take effect. It must do so if Update succeeds, and must not if it was abandoned.
//   - The reads of the last attempt show one state of the store, whether it was committed or abandoned.
//   - Every attempt sees its own writes.
//
// The user records each attempt as a write. Package model judges that record after the run.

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

var errAbandoned = errors.New("the function abandons its transaction")

// update performs the actions with one call of Update, and records and checks the result.
func (u goUser) update(actions []model.Action) history.Outcome {
	t := u.planTransaction(actions)
	op, err := u.call("Update", func(ctx context.Context) error { return u.client.Update(ctx, t.attempt) })
	if len(t.attempts) == 0 {
		return op.Outcome // Update has not called its function, so there is nothing to record.
	}

	lastAttempt := u.recordAttempts(op, t.attempts, err)
	isCommitted := err == nil
	// Update returns the function's error only after it has confirmed the reads, because the decision to abandon may
	// rest on them. After any other error, the reads may come from different states.
	isAbandoned := err == errAbandoned
	if isCommitted || isAbandoned {
		readsOp := op.As("the reads of %s", lastAttempt.Text)
		reads := &model.Read{Op: readsOp, Guarantee: history.Atomicity, Entries: t.lastReads}
		addReadToHistory(u.Env, u.gen, reads)
	}
	if isCommitted {
		u.checkReceipt(lastAttempt)
	}
	return op.Outcome
}

// A transaction is the plan for one call of Update, and the record of its attempts.
type transaction struct {
	user goUser
	// The receipt sets a key that no other user writes, and is the first action of every attempt. Update returns no log
	// index, so only a later read of this key shows whether an attempt took effect, and at which index.
	receipt  model.Action
	actions  []model.Action // The actions follow the receipt.
	abandons bool           // Every attempt ends with errAbandoned.

	attempts  [][]model.Action // the actions of each attempt so far
	lastReads []model.Entry    // what the latest attempt has read
}

// planTransaction adds a receipt to the actions, and a few keys that the transaction only reads.
func (u goUser) planTransaction(actions []model.Action) *transaction {
	const maxReadOnlyKeys, abandonOneIn = 2, 5
	receiptKey := fmt.Sprint(appPrefix, "receipt/", u.gen.id)
	receipt := model.Action{Kind: model.SetKey, Key: receiptKey, Condition: readKeyFirst()}

	readOnlyKeys := u.gen.distinctKeys(rand.IntN(maxReadOnlyKeys + 1))
	for _, key := range readOnlyKeys {
		isUsed := slices.ContainsFunc(actions, func(a model.Action) bool { return a.Key == key })
		if !isUsed {
			actions = append(actions, model.Action{Kind: model.CheckKey, Key: key, Condition: readKeyFirst()})
		}
	}
	// After the faults, useHealedCluster needs an Update that commits.
	abandons := u.Running() && run.OneIn(abandonOneIn)
	return &transaction{user: u, receipt: receipt, actions: actions, abandons: abandons}
}

// readKeyFirst returns a placeholder for a condition. An attempt reads the key of each action that has a condition, and
// replaces the condition with the index that it finds.
func readKeyFirst() *uint64 { return new(uint64) }

// attempt is the function that Update calls.
func (t *transaction) attempt(tx *client.Tx) error {
	actions := t.nextActions()
	t.attempts = append(t.attempts, actions)
	t.lastReads = nil
	for k, a := range actions {
		if a.Condition != nil {
			found, err := t.user.readInTransaction(tx, a.Key)
			if err != nil {
				return err
			}
			t.lastReads = append(t.lastReads, found)
			actions[k].Condition = &found.Index // Update must commit only if the key still has this index.
		}
		switch a.Kind {
		case model.SetKey:
			tx.SetWithTTL(a.Key, a.Value, time.Duration(a.TTL)*time.Second)
			t.user.checkOwnWrite(tx, a)
		case model.DeleteKey:
			tx.Delete(a.Key)
			t.user.checkOwnWrite(tx, a)
		}
	}
	if t.abandons {
		return errAbandoned
	}
	return nil
}

// nextActions returns the actions of the next attempt. Their values are new, so the model can tell the attempts apart.
func (t *transaction) nextActions() []model.Action {
	// On slow links, an Update could lose every conflict and never end. So later attempts write only the receipt.
	const maxFullAttempts = 3
	actions := []model.Action{t.receipt}
	if len(t.attempts) < maxFullAttempts {
		actions = append(actions, t.actions...)
	}
	for k := range actions {
		if actions[k].Kind == model.SetKey {
			actions[k].Value = t.user.gen.uniqueValue()
		}
	}
	return actions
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
	read := &model.Read{Op: op, Guarantee: history.Linearizability, Entries: []model.Entry{found}}
	addReadToHistory(u.Env, u.gen, read)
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

// recordAttempts records the attempts of an Update that returned err, and returns the last attempt. There must be at
// least one attempt. The last attempt has the outcome of the whole call. The earlier attempts count as failed, so the
// model objects if they took effect.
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

// checkReceipt reads the receipt's key, which must have the value that the committed attempt gave it.
func (u goUser) checkReceipt(committed model.Write) {
	receipt := committed.Actions[0]
	read := u.read(receipt.Key)
	if read == nil {
		return // The read has failed, so it shows nothing.
	}
	if read.Entries[0].Value != receipt.Value {
		u.Violate(verdict.WrongResult, history.ExactlyOnce, "an acknowledged Update was lost",
			committed.Describe(receipt.Key), read.Describe(receipt.Key))
	}
}
