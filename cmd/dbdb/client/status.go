package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// status prints what a node knows of the cluster: first, whether it serves and how many nodes may
// still fail.
func status(ctx context.Context, c *client) error {
	if !c.refresh {
		node, summary, err := printCluster(ctx, c)
		if err == nil && summary.Level == "bad" {
			err = fmt.Errorf("%s reports that the cluster is unhealthy", node)
		}
		return err
	}
	clear := "" // a pipe gets one text after the other
	if isTerminal(c.Out) {
		clear = "\x1b[H\x1b[J"
	}
	for ctx.Err() == nil {
		var screen bytes.Buffer
		now := *c
		now.Out = &screen
		if _, _, err := printCluster(ctx, &now); err != nil {
			fmt.Fprintln(&screen, err)
		}
		if _, err := io.WriteString(c.Out, clear+screen.String()); err != nil {
			return err
		}
		cluster.Pause(ctx, time.Second)
	}
	return nil
}

func printCluster(ctx context.Context, c *client) (node string, summary api.Summary, err error) {
	resp, err := c.do(ctx, http.MethodGet, "/v1/cluster", nil)
	if err != nil {
		return "", summary, err
	}
	var reply api.ClusterReply
	if err := json.Unmarshal(resp.Body, &reply); err != nil || reply.Summary.Text == "" {
		return "", summary, notDbdb(resp)
	}
	return resp.Node, reply.Summary, c.print(resp.Body, func(w io.Writer) { describeCluster(w, reply) })
}

func describeCluster(w io.Writer, c api.ClusterReply) {
	fmt.Fprintln(w, c.Summary.Text)
	if c.Leader != "" {
		fmt.Fprintf(w, "Leader: %s%s, term %d.\n", c.Leader, since(c), c.Term)
	}
	if c.ClusterVersion > 0 {
		fmt.Fprintf(w, "Cluster version: %d. Release: %s.\n", c.ClusterVersion, releases(c.Nodes))
	}
	if c.Storage != nil {
		fmt.Fprintf(w, "Storage: %v.\n", c.Storage)
	}
	if canFinalize(c) {
		fmt.Fprintf(w, "All nodes are upgraded. dbdb finalize enables idempotency keys (cluster version %d), and ends the ability to roll back.\n", kvstore.IdempotencyVersion)
	}
	// Empty lines end the columns above.
	if len(c.Nodes) > 0 {
		fmt.Fprintln(w, "\nNODE\tHTTP\tSTATE\tLOG\tDISK\tLAST 10 MINUTES")
	}
	reasons := ""
	for _, n := range c.Nodes {
		state, log, disk := n.Status.State, fmt.Sprint(n.Status.LastIndex), within(n.SyncTime)
		switch {
		case n.Leaving:
			state = "leaving"
		case n.Refused != "":
			state, log, disk = "refused", "-", "-"
			reasons += "\n" + n.Refused + "\n"
		case !n.Answers:
			state, log, disk = "down", "-", "-"
			if n.Seen > 0 {
				state += " since " + time.Unix(n.Seen+1, 0).Format(time.TimeOnly)
			}
		case n.Status.CatchingUp != nil:
			log = n.Status.CatchingUp.Detail
		case n.Behind:
			log += ", behind"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", n.Name, n.HTTPAddr, state, log, disk, strip(n.Lane, c.From, c.To))
	}
	fmt.Fprintln(w, reasons+"\nREQUESTS\tREQ/S\tP99")
	var last api.Requests
	if n := len(c.Requests); n > 0 && c.Requests[n-1].At == c.To {
		last = c.Requests[n-1]
	}
	fmt.Fprintf(w, "writes\t%d\t%s\n", last.Writes, within(last.WriteTime))
	fmt.Fprintf(w, "reads\t%d\t%s\n", last.Reads, within(last.ReadTime))
	fmt.Fprintln(w)
	for _, e := range c.Events[:min(len(c.Events), shownEvents)] {
		fmt.Fprintf(w, "%s  %s\n", time.UnixMicro(e.At).Format(time.TimeOnly), e.Text)
	}
}

func canFinalize(c api.ClusterReply) bool {
	isOldOrDown := func(n api.NodeReport) bool { return !n.Answers || n.Status.Version < kvstore.IdempotencyVersion }
	return c.Leader != "" && c.ClusterVersion < kvstore.IdempotencyVersion && !slices.ContainsFunc(c.Nodes, isOldOrDown)
}

// releases tells what the nodes run: "v1.3.0 on node1, node2; v1.2.0 on node3".
func releases(nodes []api.NodeReport) string {
	names := map[string][]string{}
	for _, n := range nodes {
		if n.Answers {
			release := cmp.Or(n.Status.Release, "an earlier release")
			names[release] = append(names[release], n.Name)
		}
	}
	var parts []string
	for _, release := range slices.Sorted(maps.Keys(names)) {
		parts = append(parts, release+" on "+strings.Join(names[release], ", "))
	}
	return strings.Join(parts, "; ")
}

// shownEvents is how many events the text has. With -o json there are more.
const shownEvents = 12

// since is when the leader took over, if that is not too long ago.
func since(c api.ClusterReply) string {
	for _, n := range c.Nodes {
		for _, span := range n.Lane {
			if n.Name == c.Leader && span.State == "leader" && span.Term == uint64(c.Term) && span.From > c.From {
				return " since " + time.Unix(span.From, 0).Format(time.TimeOnly)
			}
		}
	}
	return ""
}

func within(micros uint32) string {
	if micros == 0 {
		return "-"
	}
	return (time.Duration(micros) * time.Microsecond).Round(100 * time.Microsecond).String()
}

// strip draws the lane of a node with a character for each 20 s. It is thick while the node leads.
func strip(lane []api.Span, from, to int64) string {
	const width = 30
	marks := map[string]rune{"leader": '━', "follower": '─', "down": '×'}
	strip := []rune(strings.Repeat(" ", width))
	for _, span := range lane {
		for k := (span.From - from) * width / (to - from + 1); k <= (span.To-from)*width/(to-from+1); k++ {
			strip[k] = cmp.Or(marks[span.State], '╌')
		}
	}
	return string(strip)
}
