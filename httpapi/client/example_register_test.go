package client_test

import (
	"context"
	"fmt"
	"log"

	"dbdb/httpapi/client"
)

// register keeps a key for addr under "workers/". It blocks until ctx ends, and then deletes the key.
func register(ctx context.Context, c *client.Client, addr string) error {
	return c.Register(ctx, "workers/"+addr, addr, client.RegisterOptions{
		OnChange: func(err error) { log.Printf("registered: %t (%v)", err == nil, err) },
	})
}

// A worker is listed while it runs, and stays listed through an outage.
func ExampleClient_Register() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	go func() { log.Print(register(ctx, c, "10.0.0.7:80")) }()

	// Other programs find the workers by watching the prefix. The first batch may still be empty.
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
