package workload

// This file makes sure that the partition suite does not overlook an operation that is added to the store.

import (
	"fmt"
	"math"
	"testing"

	"dbdb/kvstore"
)

// unmodeled lists the operations that the suite deliberately leaves out, each with a reason. For example, the model
// recognizes a write by its unique value, so it could not follow an operation that increments a value.
var unmodeled = map[kvstore.Op]string{}

// The generator must draw every operation of the store, unless unmodeled excuses that operation.
func TestEveryOperationIsModeled(t *testing.T) {
	const writes = 10_000 // So many writes include even the rarest kind of action.
	gen := generator{coldKeys: fewKeys, largestValue: smallValueSize, transactions: true}

	isDrawn := map[string]bool{}
	for range writes {
		for _, action := range gen.write() {
			isDrawn[action.Kind] = true
		}
	}

	for _, op := range storeOperations() {
		isExcused := unmodeled[op] != ""
		if !isDrawn[op.String()] && !isExcused {
			t.Errorf("the partition suite never sends %v: add it to generator.action, rawUser.write, clientOp "+
				"and model's reference.apply, or give a reason in unmodeled "+
				"(tests/partition/workload/generator_test.go)", op)
		}
	}
}

// storeOperations returns the operations that kvstore defines. That package has no list of them, but Op.String has a
// name for each, and prints any other number as "op N".
func storeOperations() (ops []kvstore.Op) {
	for op := range kvstore.Op(math.MaxUint8) {
		hasName := op.String() != fmt.Sprintf("op %d", op)
		if hasName {
			ops = append(ops, op)
		}
	}
	return ops
}
