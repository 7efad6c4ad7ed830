package workload

import (
	"fmt"
	"math"
	"testing"

	"dbdb/kvstore"
)

// unmodeled gives the reason for each operation that the suite does not send. The model recognizes a write by its
// unique value, so it cannot follow an operation that computes a value from the previous one.
var unmodeled = map[kvstore.Op]string{}

func TestEveryOperationIsModeled(t *testing.T) {
	drawn := map[string]bool{}
	d := generator{coldKeys: 20, largestValue: 100, transactions: true}
	for range 10_000 {
		for _, a := range d.write() {
			drawn[a.Kind] = true
		}
	}
	for kind := range kvstore.Op(math.MaxUint8) {
		hasName := kind.String() != fmt.Sprintf("op %d", kind)
		if hasName && !drawn[kind.String()] && unmodeled[kind] == "" {
			t.Errorf("the partition suite never sends %v: add it to generator.action, rawUser.write, clientOp "+
				"and model's reference.apply, or give a reason in unmodeled (tests/partition/workload/generator_test.go)", kind)
		}
	}
}
