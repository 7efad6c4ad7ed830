package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"dbdb/httpapi/client"
)

func register(ctx context.Context, c *client.Client, addr string) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		if lease, err := c.Lock(ctx, "workers/"+addr, client.LockOptions{Value: addr}); err != nil {
			log.Print("not registered: ", err)
		} else {
			<-lease.Context().Done()
			lease.Release()
		}
	}
}

// A worker is listed while it runs, and registers again after an outage.
func ExampleClient_Lock_registration() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go register(ctx, c, "10.0.0.7:80")
	for batch, err := range c.Watch(ctx, "workers/") {
		if err != nil {
			log.Fatal(err)
		}
		if len(batch.Events) > 0 {
			fmt.Println(batch.Events[0].Value)
			break
		}
	}
	// Output: 10.0.0.7:80
}
