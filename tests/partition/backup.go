package partition

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"dbdb/cmd/dbdb/cli"
	commands "dbdb/cmd/dbdb/client"
	"dbdb/httpapi/client"
)

// restoreBackups runs dbdb export at one node after another, and dbdb import --exact into another cluster. The
// model judges each backup as a scan.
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
		exported := op{Client: "backup at " + nodeName(node), Text: "dbdb export", Call: r.now(), Outcome: succeeded}
		var backup bytes.Buffer
		ctx, cancel := context.WithTimeout(r.ctx, time.Second+r.world.steps(2))
		err := r.command(ctx, nil, &backup, "export", "--http", r.backend.addr(node), appPrefix)
		cancel()
		if err != nil {
			continue
		}
		exported.Return = r.now()
		saved := &read{op: exported, guarantee: backups, query: &query{prefix: appPrefix, skipTTLs: true}}
		r.readBatch(json.NewDecoder(bytes.NewReader(backup.Bytes())), saved)
		r.api.addView(saved)
		restored, err := restore(r, &backup, target)
		isEqual := func(a entry, b client.Entry) bool { return a.key == b.Key && a.value == abbreviate(b.Value) }
		r.checked(backups, 1)
		switch {
		case r.ctx.Err() != nil:
		case err != nil:
			r.violate(backups, fmt.Sprint("a backup could not be restored: ", err), saved.describe(""))
		case !slices.EqualFunc(saved.entries, restored, isEqual):
			r.violate(backups, "a restored cluster differs from its backup", saved.describe(""), r.event("restore", "dbdb import --exact → %d keys", len(restored)))
		}
	}
}

func restore(r *run, backup io.Reader, target *client.Client) ([]client.Entry, error) {
	if err := r.command(r.ctx, backup, io.Discard, "import", "--http", r.restoreTarget, "--exact"); err != nil {
		return nil, err
	}
	return target.List(r.ctx, "")
}

// command runs a command of the CLI.
func (r *run) command(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	args = append(args, r.backend.credentials().flags()...)
	return commands.Program{Dial: r.backend.dial}.Run(ctx, args, nil, cli.Streams{In: in, Out: out, Err: io.Discard})
}
