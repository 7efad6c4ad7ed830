package partition

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"dbdb/httpapi/client"
)

// The keys that backups cover.
const (
	appPrefix     = "app/"
	accountPrefix = appPrefix + "account/"
	counterKey    = appPrefix + "counter"
	watchedPrefix = appPrefix + "watched/"
)

const (
	accounts       = 4
	openingBalance = 100
)

func account(k int) string { return fmt.Sprint(accountPrefix, k) }

func initialState() []client.Op {
	ops := []client.Op{client.Set(counterKey, "0"), client.Set(watchedKeys[0], "0"), client.Set(watchedKeys[1], "0")}
	for k := range accounts {
		ops = append(ops, client.Set(account(k), fmt.Sprint(openingBalance)))
	}
	return ops
}

// add changes a number, and returns its new value.
func add(tx *client.Tx, key string, amount int) (int, error) {
	e, err := tx.Get(key)
	n, malformed := strconv.Atoi(e.Value)
	tx.Set(key, fmt.Sprint(n+amount))
	return n + amount, errors.Join(err, malformed)
}

// bank moves money between accounts, and lists them at every node.
func bank(r *run) {
	const tellers = 3
	concurrently(tellers+r.size, func(k int) {
		if k < tellers {
			transfer(r, fmt.Sprint("teller ", k+1), r.newClient(k, &clientLink{}))
		} else {
			audit(r.newHTTPClient(atomicity, "auditor", k-tellers, time.Second))
		}
	})
}

func transfer(r *run, name string, c *client.Client) {
	for ; r.running(); r.think(40 * time.Millisecond) {
		order, amount := rand.Perm(accounts), 1+rand.IntN(9)
		r.update(name, c, func(tx *client.Tx) error {
			_, err1 := add(tx, account(order[0]), -amount)
			_, err2 := add(tx, account(order[1]), amount)
			return errors.Join(err1, err2)
		})
	}
}

func audit(c *httpClient) {
	var lastCorrect []op
	for ; c.running(); c.think(100 * time.Millisecond) {
		resp := c.send(http.MethodGet, "/v1/kv?limit=100&prefix="+accountPrefix, "")
		if resp.Outcome != succeeded {
			continue
		}
		state := map[string]string{}
		for _, e := range resp.entries() {
			state[e.Key] = e.Value
		}
		balances, problem := checkAccounts(state)
		listed := resp.as("list accounts → %v", balances)
		c.checked(atomicity, 1)
		if problem != "" {
			c.violate(atomicity, problem, append(lastCorrect, listed)...)
		}
		lastCorrect = []op{listed}
	}
}

func checkAccounts(state map[string]string) (balances []int, problem string) {
	total := 0
	for k := range accounts {
		n, err := strconv.Atoi(state[account(k)])
		if err != nil {
			return balances, account(k) + " is missing"
		}
		balances, total = append(balances, n), total+n
	}
	if total != accounts*openingBalance {
		return balances, fmt.Sprintf("the accounts total %d instead of %d", total, accounts*openingBalance)
	}
	return balances, ""
}
