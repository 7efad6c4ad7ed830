package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/kvstore/api"
)

// members lists the members.
func members(ctx context.Context, c *client) error {
	a, err := c.ask(ctx, "/v1/members")
	if err != nil {
		return err
	}
	return c.printMembers(a, c.notDbdb())
}

// removeMember removes a member and lists the others.
func removeMember(ctx context.Context, c *client) error {
	a, err := c.change(ctx, http.MethodDelete, "/v1/members/"+url.PathEscape(c.words[0]), nil)
	if err != nil {
		return err
	}
	return c.printMembers(a, c.unknownOutcome())
}

// printMembers prints the members in an answer, or returns an error if it has none.
func (c *client) printMembers(a transport.Response, none error) error {
	var reply api.MembersReply
	if err := json.Unmarshal(a.Body, &reply); err != nil || reply.Members == nil {
		return none
	}
	return c.print(a, func(w io.Writer) {
		fmt.Fprintln(w, "NAME\tROLE\tRAFT\tHTTP\tID")
		for _, m := range reply.Members {
			if m.Leaving {
				m.Role += ", leaving"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", m.Name, m.Role, m.RaftAddr, m.HTTPAddr, m.ID)
		}
	})
}

// transfer makes the named member the leader, or the one with the longest log.
func transfer(ctx context.Context, c *client) error {
	fields := map[string]string{}
	if len(c.words) > 0 {
		fields["to"] = c.words[0]
	}
	body, _ := json.Marshal(fields) // texts never fail
	a, err := c.change(ctx, http.MethodPost, "/v1/leader/transfer", body)
	if err != nil {
		return err
	}
	var reply api.TransferReply
	if err := json.Unmarshal(a.Body, &reply); err != nil || reply.Leader == "" {
		return c.unknownOutcome()
	}
	return c.print(a, func(w io.Writer) { fmt.Fprintln(w, reply.Leader+" leads") })
}
