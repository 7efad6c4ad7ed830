package client

import (
	"context"
	"errors"
	"io"
	"strings"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/cluster"
)

func getCommand(c *client) Command {
	return Command{
		Name:        "get",
		words:       "<key>",
		Help:        "print the value of a key",
		outputFlags: c.formatFlags(textOrJSON),
		details:     getHelp,
		run:         c.get,
	}
}

const getHelp = `On a terminal, a missing trailing newline is added. -o json prints the same fields as list, plus
"data" as in GET /get: {"key":"x","value":"23","index":17,"data":"23"}.
"ttl" is the TTL that the key was set with, not the time remaining.

  dbdb get x
  dbdb get photo > copy.jpg
`

// get prints the bytes of a value.
func (c *client) get(ctx context.Context) error {
	e, err := c.db.Get(ctx, c.words[0])
	if err != nil && !errors.Is(err, dbdb.ErrNotFound) {
		return c.explain(err)
	}
	var printErr error
	switch {
	case c.output == "json": // A missing key is printed too, with index 0, which a script can pass to --if.
		e.Key = c.words[0]
		r := newRecord(dbdb.Event{Entry: e})
		r.Data = r.Value
		_, printErr = c.Out.Write(cluster.JSON(r))
	case err == nil:
		if isTerminal(c.Out) && !strings.HasSuffix(e.Value, "\n") {
			e.Value += "\n"
		}
		_, printErr = io.WriteString(c.Out, e.Value)
	}
	if err != nil {
		return cli.Exit(exitNotFound, "%w", err)
	}
	return printErr
}
