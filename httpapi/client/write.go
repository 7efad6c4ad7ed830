package client

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"
)

// This file writes keys. Every write is a transaction of one or more operations.

// Op is one operation of a transaction.
type Op struct {
	kind, key, value string
	index            *uint64 // the precondition
	ttl              time.Duration
	binding          binding // set by Lease.Check
}

// Set returns an operation that sets a key. Without [Op.WithTTL], it removes any TTL that the key had.
func Set(key, value string) Op { return Op{kind: "set", key: key, value: value} }

// Delete returns an operation that deletes a key, if it exists.
func Delete(key string) Op { return Op{kind: "del", key: key} }

// Check returns an operation that only tests a precondition; see [Op.If].
func Check(key string, index uint64) Op { return Op{kind: "check", key: key}.If(index) }

// If adds a precondition, which makes the operation a compare-and-swap: the key must have this index, or
// must not exist if it is 0.
func (o Op) If(index uint64) Op {
	o.index = &index
	return o
}

// WithTTL makes a Set expire after whole seconds, from 1 s to 24 h. A TTL of 0 leaves the key permanent.
func (o Op) WithTTL(ttl time.Duration) Op {
	o.ttl = ttl
	return o
}

// wireOp is an operation of POST /apply.
type wireOp struct {
	Op     string  `json:"op"`
	Key    string  `json:"key"`
	Value  *string `json:"value,omitempty"`
	Base64 []byte  `json:"base64,omitempty"`
	If     *uint64 `json:"if,omitempty"`
	TTL    int64   `json:"ttl,omitempty"`
}

func encode(ops []Op) ([]byte, error) {
	list := make([]wireOp, len(ops))
	for k, o := range ops {
		if err := validateKey(o.key); err != nil {
			return nil, err
		}
		if o.ttl%time.Second != 0 {
			return nil, invalid("invalid_ttl", "the TTL %v is not whole seconds", o.ttl)
		}
		list[k] = wireOp{Op: o.kind, Key: o.key, If: o.index, TTL: int64(o.ttl / time.Second)}
		if !utf8.ValidString(o.value) {
			list[k].Base64 = []byte(o.value)
		} else if o.kind == "set" {
			list[k].Value = &o.value
		}
	}
	switch len(list) {
	case 0:
		return nil, invalid("invalid_json", "a transaction needs at least one operation")
	case 1: // Send a single operation without a list, so that a node's error does not give it a number.
		return json.Marshal(list[0])
	}
	return json.Marshal(list)
}

// Result describes an applied write.
type Result struct {
	Index uint64 // the log index, which is now the index of each key that was set
	Term  uint64 // the Raft term in which the result was reported
}

// Txn applies operations on distinct keys atomically and at most once. If a precondition fails, it applies
// none, and the error matches ErrConditionFailed. Txn rejects an empty list of operations with ErrRejected.
func (c *Client) Txn(ctx context.Context, ops ...Op) (Result, error) {
	var policy call
	for _, o := range ops {
		if o.binding.cluster != "" && policy.cluster != "" && o.binding != policy.binding {
			return Result{}, replacedCluster()
		}
		if o.binding.cluster != "" {
			policy.binding = o.binding
		}
	}
	a, err := c.txn(ctx, policy, ops...)
	if err != nil {
		return Result{}, err
	}
	return resultOf(a), nil
}

// txn is Txn with a retry policy.
func (c *Client) txn(ctx context.Context, policy call, ops ...Op) (*attempt, error) {
	body, err := encode(ops)
	if err != nil {
		return nil, err
	}
	policy.Method, policy.Path, policy.Body = http.MethodPost, "/apply", body
	return c.writeKeys(ctx, policy)
}

func resultOf(a *attempt) (r Result) {
	r.Index, _ = strconv.ParseUint(a.response.Header.Get("Dbdb-Index"), 10, 64)
	r.Term, _ = strconv.ParseUint(a.response.Header.Get("Dbdb-Term"), 10, 64)
	return r
}

// Set sets a key, which is then permanent even if it had a TTL.
func (c *Client) Set(ctx context.Context, key, value string) (Result, error) {
	return c.Txn(ctx, Set(key, value))
}

// Delete deletes a key, if it exists.
func (c *Client) Delete(ctx context.Context, key string) (Result, error) {
	return c.Txn(ctx, Delete(key))
}
