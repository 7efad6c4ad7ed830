package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"

	"dbdb/httpapi/client"
)

// transfer moves an amount between two accounts. If another client changes either account before the commit, Update
// runs the function again. If the function returns an error, Update writes nothing.
func transfer(ctx context.Context, c *client.Client, from, to string, amount int) error {
	return c.Update(ctx, func(tx *client.Tx) error {
		return errors.Join(add(tx, from, -amount), add(tx, to, amount))
	})
}

func add(tx *client.Tx, account string, amount int) error {
	entry, err := tx.Get(account)
	if err != nil {
		return err
	}
	balance, err := strconv.Atoi(entry.Value)
	if err != nil || balance+amount < 0 {
		return fmt.Errorf("cannot add %d to %s", amount, account)
	}
	tx.Set(account, strconv.Itoa(balance+amount))
	return nil
}

// A transfer either changes both accounts exactly once, or changes neither.
func ExampleClient_Update() {
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	if _, err := c.Txn(ctx, client.Set("accounts/a", "100"), client.Set("accounts/b", "0")); err != nil {
		log.Fatal(err)
	}

	// The second transfer would overdraw accounts/a.
	fmt.Println(transfer(ctx, c, "accounts/a", "accounts/b", 70))
	fmt.Println(transfer(ctx, c, "accounts/a", "accounts/b", 70))

	accounts, err := c.List(ctx, "accounts/")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(accounts[0].Value, accounts[1].Value)
	// Output:
	// <nil>
	// cannot add -70 to accounts/a
	// 30 70
}
