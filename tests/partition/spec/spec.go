// Package spec says what the store's operations must do. To have make partition judge an operation of your own, add it
// to Draw and to Apply. raft/CHANGING.md has an example.
//
// The suite sends the drawn operations to a cluster under faults, and reads the keys. Some order of the operations must
// then explain every response. The suite takes care of retries and of unknown outcomes, and values need not be unique.
//
// This package is dbdb's own, and promises nothing to other programs.
package spec

import "math/rand/v2"

// An Operation is the body of a POST /apply. Put a second argument in Value.
type Operation struct {
	Op    string `json:"op"`
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
	If    *int   `json:"if,omitempty"` // Only 0 is modeled, which means that the key must not exist.
}

// Draw returns a random operation on a key. List an operation several times to have it drawn more often. If an
// operation needs a second key, use a name that begins with the first, such as key+"2".
func Draw(key string) Operation {
	values := []string{"7", "41", "text"}
	value := values[rand.IntN(len(values))]
	operations := []Operation{
		{Op: "set", Key: key, Value: value},
		{Op: "set", Key: key, Value: value, If: new(0)},
		{Op: "del", Key: key},
	}
	return operations[rand.IntN(len(operations))]
}

// Apply is the sequential model: it performs an operation on a store that has one client and no faults. It returns
// false if the store must reject the operation with a 4xx status, and change nothing.
func Apply(store map[string]string, o Operation) (isAccepted bool) {
	_, exists := store[o.Key]
	if o.If != nil && exists {
		return false
	}
	switch o.Op {
	case "set":
		store[o.Key] = o.Value
	case "del":
		delete(store, o.Key)
	default:
		panic("spec.Apply has no case for " + o.Op)
	}
	return true
}
