package run

import (
	"container/list"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"

	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file reports a run whose workloads do not finish, although all faults are healed. A mere timeout would leave the
// reader guessing, so the report says which workloads hang, in which requests, and where their goroutines wait.

// unfinished lists what has begun, but not ended.
type unfinished struct {
	workloads ongoing[string]     // by the names of their guarantees
	requests  ongoing[history.Op] // of all HTTPClients
}

// reportUnfinished reports the workloads that are still running as a violation of the guarantee "progress".
func (e *Env) reportUnfinished() {
	now := e.Now()
	workloads := e.unfinished.workloads.all()
	slices.Sort(workloads)
	stacks := Stacks()

	// The terminal shows only the last operations. The oldest request is the likeliest cause, so it must come last.
	calls := e.goClientCalls(stacks)
	requests := e.unfinished.requests.all()
	slices.Reverse(requests)
	hanging := slices.Concat(calls, requests)
	for k := range hanging {
		hanging[k].Return = history.Never
		hanging[k].Outcome = history.Hanging
	}

	const summary = "the clients did not finish after all faults were healed. These workloads hang: "
	e.report(history.Violation{
		Kind:      verdict.NoProgress,
		Guarantee: history.Progress,
		Summary:   summary + strings.Join(workloads, ", "),
		At:        now,
		Ops:       hanging,
		Stacks:    relevantStacks(stacks),
	})
}

// clientCall matches the place in a stack at which the suite calls the Go client. Each frame takes two lines, and the
// callee comes before its caller:
//
//	dbdb/httpapi/client.(*Client).Set(...)
//		.../httpapi/client/client.go:100
//	dbdb/tests/partition/workload.write(...)
//		.../tests/partition/workload/users.go:50
var clientCall = regexp.MustCompile(`(?m)` +
	`^dbdb/httpapi/(client\.\S+)\(.*\n` + // the client's function, which is captured
	`.*\n` + // its file and line
	`dbdb/tests/partition/.*\n` + // the suite's function
	`\t.*/(\S+\.go:\d+)`) // its file and line, which are captured

// goClientCalls returns an operation for each call of the Go client that is in progress. Workloads call the Go client
// directly, so only the stacks show these calls.
func (e *Env) goClientCalls(stacks []string) (calls []history.Op) {
	for _, stack := range stacks {
		match := clientCall.FindStringSubmatch(stack)
		if match == nil {
			continue
		}
		function, callerLine := match[1], match[2]
		call := e.Event("Go client", "%s, called at %s", function, callerLine)
		calls = append(calls, call)
	}
	return calls
}

// relevantStacks returns the stacks of the nodes' HTTP handlers, followed by the stacks of the workloads.
func relevantStacks(stacks []string) string {
	var handlers, workloads []string
	for _, stack := range stacks {
		switch {
		case strings.Contains(stack, "dbdb/httpapi.(*Server).ServeHTTP"):
			handlers = append(handlers, stack)
		case strings.Contains(stack, "dbdb/tests/partition/workload."):
			workloads = append(workloads, stack)
		}
	}
	return strings.Join(slices.Concat(handlers, workloads), "\n\n")
}

// Stacks returns the stack of each goroutine in this process.
func Stacks() []string {
	const (
		maxBytes      = 16 << 20
		allGoroutines = true
	)
	buffer := make([]byte, maxBytes)
	n := runtime.Stack(buffer, allGoroutines)
	return strings.Split(string(buffer[:n]), "\n\n")
}

// ongoing is a list of activities that is safe for concurrent use.
type ongoing[T any] struct {
	mu    sync.Mutex
	items list.List
}

// add keeps an item in the list until finish is called.
func (o *ongoing[T]) add(item T) (finish func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	element := o.items.PushBack(item)
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.items.Remove(element)
	}
}

// all returns the items in the list, oldest first.
func (o *ongoing[T]) all() (items []T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for element := o.items.Front(); element != nil; element = element.Next() {
		items = append(items, element.Value.(T))
	}
	return items
}
