package workload

// This file makes sure that the partition suite does not overlook an operation that is added to the store.

import (
	"fmt"
	"math"
	"testing"

	"dbdb/kvstore"
	"dbdb/tests/partition/spec"
)

func TestEveryOperationIsModeled(t *testing.T) {
	const draws = 10_000 // So many draws include even the rarest kind of operation.
	gen := generator{coldKeys: fewKeys, largestValue: smallValueSize, transactions: true}

	isDrawn := map[string]bool{}
	for range draws {
		isDrawn[spec.Draw("x").Op] = true
		for _, action := range gen.write() {
			isDrawn[action.Kind] = true
		}
	}

	for _, op := range storeOperations() {
		if !isDrawn[op.String()] {
			t.Errorf("the partition suite never sends %v: add it to Draw and Apply in tests/partition/spec/spec.go", op)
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
