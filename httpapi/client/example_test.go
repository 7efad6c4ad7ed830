package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"dbdb/httpapi/client"
)

func connect() (*client.Client, error) {
	return client.New(client.Config{Endpoints: strings.Split(os.Getenv("DBDB_HTTP"), ","), TokenFile: os.Getenv("DBDB_TOKEN_FILE")})
}

func Example() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Set(context.Background(), "greeting", "hello"); err != nil {
		log.Fatal(err)
	}
	e, err := c.Get(context.Background(), "greeting")
	fmt.Println(e.Value, err)
	// Output: hello <nil>
}
