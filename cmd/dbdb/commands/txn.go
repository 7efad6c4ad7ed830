package commands

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strconv"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/terminal"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

func txnCommand(inv *invocation) Command {
	return Command{
		Name:        "txn",
		Help:        "change several keys atomically (reads the transaction from stdin)",
		outputFlags: inv.formatFlags(textOrJSON),
		Details:     txnHelp,
		exitCodes:   "Exit codes: 0 success, 1 failure, 2 usage error, 4 unknown outcome,\n5 a precondition failed.\n",
		IsWrite:     true,
		run:         inv.txn,
	}
}

const txnHelp = `A transaction is a JSON array of operations on distinct keys, as for POST /apply. "op" is "set", "del"
or "check". A set has a "value", or a binary value in "base64", and may have a "ttl" in seconds.
All keys and values together may have about 1 MiB.

"if" requires the key to have that index, and 0 requires that the key does not exist. If one such
precondition fails, no key changes. The transaction takes effect at most once, even if a node fails.

  echo '[{"op":"set","key":"new","value":"1","if":0}, {"op":"del","key":"old"}]' | dbdb txn
  dbdb txn < changes.json
`

// txn sends standard input unchanged, so the node alone decides what a valid transaction is.
func (inv *invocation) txn(ctx context.Context) error {
	body, err := terminal.ReadInput(ctx, inv.Streams, "the transaction", api.MaxBodyBytes+1)
	switch {
	case err != nil:
		return err
	case len(body) > api.MaxBodyBytes:
		return fmt.Errorf("the transaction is larger than %s; nothing was done", api.FormatBytes(api.MaxBodyBytes))
	case len(bytes.TrimSpace(body)) == 0: // The program that was to print the transaction may have failed.
		return cli.Misuse("run 'dbdb help txn'", "the transaction is missing: standard input is empty")
	}
	resp, err := inv.do(ctx, client.Request{Method: http.MethodPost, Path: "/apply", Body: body})
	if err != nil {
		return err
	}
	var result client.Result
	result.Index, _ = strconv.ParseUint(resp.Header.Get("Dbdb-Index"), 10, 64) // Do has checked that a node responds.
	result.Term, _ = strconv.ParseUint(resp.Header.Get("Dbdb-Term"), 10, 64)
	return inv.printResult(result)
}
