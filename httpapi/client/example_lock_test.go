package client_test

import (
	"context"
	"fmt"
	"log"

	"dbdb/httpapi/client"
)

// withLock runs job while it holds the lock "reindex". The job gets a context that ends before the lock can expire, and
// a fencing token, which is the log index at which the lock's key was created.
func withLock(ctx context.Context, c *client.Client, job func(context.Context, uint64) error) error {
	lease, err := c.Lock(ctx, "reindex", client.LockOptions{})
	if err != nil {
		return err
	}
	defer lease.Release()
	return job(lease.Context(), lease.Token())
}

// The job must stop when its context ends. The fencing token makes its write fail if the lock has expired meanwhile.
func ExampleClient_Lock() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	err = withLock(context.Background(), c, func(ctx context.Context, token uint64) error {
		_, err := c.Txn(ctx, client.Check("reindex", token), client.Set("index", "rebuilt"))
		return err
	})
	fmt.Println(err)
	// Output: <nil>
}
