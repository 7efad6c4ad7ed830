package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"dbdb/httpapi/client"
)

// campaign competes for the lock "leader" until ctx ends or the client is closed, and calls lead each time it wins. The
// lock's value is addr, so that other programs can look up the leader's address.
func campaign(ctx context.Context, c *client.Client, addr string, lead func(context.Context)) error {
	for ctx.Err() == nil {
		lease, err := c.Lock(ctx, "leader", client.LockOptions{Value: addr})
		if errors.Is(err, client.ErrClosed) {
			return err
		}
		if err != nil {
			log.Print("not a candidate: ", err)
			time.Sleep(time.Second)
			continue
		}
		lead(lease.Context()) // lead must return when the lease's context ends.
		if err := lease.Release(); err != nil {
			log.Print("leaving the lock to expire: ", err)
		}
	}
	return ctx.Err()
}

// A lock serves as an election. If an outage ends a candidate's lease or its wait, the candidate campaigns again.
func ExampleClient_Lock_election() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	// This leader prints the address that it has published, and then ends the campaign.
	err = campaign(ctx, c, "10.0.0.7:80", func(ctx context.Context) {
		leader, err := c.Get(ctx, "leader")
		fmt.Println(leader.Value, err)
		stop()
	})
	if !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
	// Output: 10.0.0.7:80 <nil>
}
