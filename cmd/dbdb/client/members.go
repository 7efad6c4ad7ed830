package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// members lists the members.
func members(ctx context.Context, c *client) error {
	resp, err := c.do(ctx, http.MethodGet, "/v1/members", nil)
	if err != nil {
		return err
	}
	return c.printMembers(resp, notDbdb(resp))
}

// removeMember removes a member and lists the others.
func removeMember(ctx context.Context, c *client) error {
	resp, err := c.do(ctx, http.MethodDelete, "/v1/members/"+url.PathEscape(c.words[0]), nil)
	if err != nil {
		return err
	}
	return c.printMembers(resp, unknownOutcome(resp))
}

// printMembers prints the members in a response, or returns an error if it has none.
func (c *client) printMembers(resp dbdb.Response, none error) error {
	var reply api.MembersReply
	if err := json.Unmarshal(resp.Body, &reply); err != nil || reply.Members == nil {
		return none
	}
	return c.print(resp.Body, func(w io.Writer) {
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
	resp, err := c.do(ctx, http.MethodPost, "/v1/leader/transfer", body)
	if err != nil {
		return err
	}
	var reply api.TransferReply
	if err := json.Unmarshal(resp.Body, &reply); err != nil || reply.Leader == "" {
		return unknownOutcome(resp)
	}
	return c.print(resp.Body, func(w io.Writer) { fmt.Fprintln(w, reply.Leader+" leads") })
}

// finalize raises the cluster to the newest version.
func finalize(ctx context.Context, c *client) error {
	resp, err := c.db.Do(ctx, dbdb.Request{Method: http.MethodPost, Path: "/v1/upgrade/finalize", Idempotent: true})
	if e, ok := errors.AsType[*dbdb.Error](err); ok && e.Code == api.NotFound.Code {
		return fmt.Errorf("%s runs an earlier release: upgrade all nodes first", e.Node)
	} else if err != nil {
		return c.explain(err)
	}
	var reply api.FinalizeReply
	if err := json.Unmarshal(resp.Body, &reply); err != nil || reply.ClusterVersion == 0 {
		return unknownOutcome(resp)
	}
	return c.print(resp.Body, func(w io.Writer) { fmt.Fprintf(w, "The cluster version is %d.\n", reply.ClusterVersion) })
}
