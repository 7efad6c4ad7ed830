package client_test

import (
	"context"
	"fmt"
	"log"
	"maps"

	"dbdb/httpapi/client"
)

// cacheConfig publishes a copy of the keys under "config/" at the start and after each batch of changes, until ctx
// ends. A batch with Reset replaces the whole state. Any other batch without events only confirms the state.
func cacheConfig(ctx context.Context, c *client.Client, publish func(map[string]string)) {
	config := map[string]string{}
	for batch, err := range c.Watch(ctx, "config/") {
		if err != nil {
			log.Print("the configuration may be stale: ", err)
			continue
		}
		if batch.Reset || len(batch.Events) > 0 {
			batch.ApplyTo(config)
			publish(maps.Clone(config))
		}
	}
}

// A watch keeps a local copy of the configuration, which always shows a consistent state of the store.
func ExampleClient_Watch() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	if _, err := c.Txn(ctx, client.Set("config/host", "db1"), client.Set("config/port", "5432")); err != nil {
		log.Fatal(err)
	}
	cacheConfig(ctx, c, func(config map[string]string) {
		fmt.Println(config)
		stop()
	})
	// Output: map[config/host:db1 config/port:5432]
}
