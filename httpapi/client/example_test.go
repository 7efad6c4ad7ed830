package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"dbdb/httpapi/client"
)

func connect() (*client.Client, error) {
	endpoints := strings.Split(os.Getenv("DBDB_HTTP"), ",")
	return client.New(client.Config{Endpoints: endpoints, TokenFile: os.Getenv("DBDB_TOKEN_FILE")})
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func Example() {
	ctx := context.Background()
	c, err := connect()
	check(err)
	defer c.Close()

	_, err = c.Set(ctx, "greeting", "hello")
	check(err)
	entry, err := c.Get(ctx, "greeting")
	check(err)
	fmt.Println(entry.Value)

	// A compare-and-swap writes only if nobody has changed the key since the Get.
	_, err = c.Txn(ctx, client.Set("greeting", "goodbye").If(entry.Index))
	if errors.Is(err, client.ErrConditionFailed) {
		log.Fatal("another client changed the greeting first")
	}
	check(err)

	// A key with a time to live (TTL) is deleted when that time has passed.
	_, err = c.Txn(ctx, client.Set("session", "open").WithTTL(time.Minute))
	check(err)
	// Output: hello
}
