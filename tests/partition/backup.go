package partition

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"dbdb/cmd/dbdb/cli"
	commands "dbdb/cmd/dbdb/client"
	"dbdb/httpapi/client"
)

// restoreBackups runs dbdb export at one node after another, and dbdb import --exact into another cluster.
func restoreBackups(r *run) {
	secrets := r.backend.credentials()
	target, err := client.New(client.Config{
		Endpoints: []string{r.restoreTarget}, FixedEndpoints: true, Dial: r.backend.dial, Token: secrets.operatorToken, TLS: secrets.tls,
	})
	check(err)
	defer target.Close()
	r.await("the other cluster starts", func() bool {
		_, err := target.List(r.ctx, "")
		return err == nil
	})
	for node := 0; r.running(); node = (node + 1) % r.size {
		r.think(150 * time.Millisecond)
		acknowledged := cmp.Or(r.increments.Load(), &increment{})
		exported := op{Client: "backup at " + nodeName(node), Call: r.now(), Outcome: succeeded}
		var backup bytes.Buffer
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		err := r.command(ctx, nil, &backup, "export", "--http", r.backend.addr(node), appPrefix)
		cancel()
		if err != nil {
			continue
		}
		exported.Return = r.now()
		state, err := restore(r, &backup, target)
		if r.ctx.Err() != nil {
			return
		}
		balances, problem := checkAccounts(state)
		count, _ := strconv.Atoi(state[counterKey])
		exported = exported.as("export → accounts %v, counter %d, a=%s, b=%s", balances, count, state[watchedKeys[0]], state[watchedKeys[1]])
		r.checked(backups, 1)
		switch {
		case err != nil:
			r.violate(backups, fmt.Sprint("a backup could not be restored: ", err), exported)
		case problem != "":
			r.violate(backups, "in a restored backup, "+problem, exported)
		case state[watchedKeys[0]] != state[watchedKeys[1]] || state[watchedKeys[0]] == "":
			r.violate(backups, "a restored backup has part of a transaction", exported)
		case count < acknowledged.value:
			r.violate(backups, "a backup lacks a write that was acknowledged before it began", acknowledged.op, exported)
		}
	}
}

func restore(r *run, backup io.Reader, target *client.Client) (map[string]string, error) {
	if err := r.command(r.ctx, backup, io.Discard, "import", "--http", r.restoreTarget, "--exact"); err != nil {
		return nil, err
	}
	entries, err := target.List(r.ctx, "")
	state := map[string]string{}
	for _, e := range entries {
		state[e.Key] = e.Value
	}
	return state, err
}

// command runs a command of the CLI.
func (r *run) command(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	args = append(args, r.backend.credentials().flags()...)
	return commands.Program{Dial: r.backend.dial}.Run(ctx, args, nil, cli.Streams{In: in, Out: out, Err: io.Discard})
}
