package commands

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// This file lets dbdb status check every address of --http. A cluster's report covers only its members, so it would
// hide a node that has halted or belongs to another cluster. Such a node may have writes that the cluster lacks.

// addressState is what the node at one address says about itself.
type addressState struct {
	addr    string
	cluster string // the start of its cluster's ID, or "" if it has none or has not responded
	halted  string // why it has halted, or ""
}

// checkAddresses asks all addresses in the background, and returns a function that waits for their states. A single
// address needs no check, because the report comes from it.
func (inv *invocation) checkAddresses(ctx context.Context) (await func() []addressState) {
	if len(inv.nodes) == 1 {
		return func() []addressState { return nil }
	}
	states := make([]addressState, len(inv.nodes))
	var checks sync.WaitGroup
	for k, addr := range inv.nodes {
		checks.Go(func() { states[k] = inv.checkAddress(ctx, addr) })
	}
	return func() []addressState {
		checks.Wait()
		return states
	}
}

// checkAddress uses /readyz, because a node of another cluster may not accept our token.
func (inv *invocation) checkAddress(ctx context.Context, addr string) addressState {
	ctx, cancel := context.WithTimeout(ctx, secondOpinionTimeout)
	defer cancel()
	request := client.Request{Path: "/readyz", Header: http.Header{api.ClusterHeader: {api.AnyCluster}}}
	resp, _ := inv.db.Send(ctx, addr, request) // A failure yields an empty response.
	_, why, _ := strings.Cut(string(resp.Body), "[-]"+api.HaltedCheck+" failed: ")
	return addressState{addr: addr, cluster: resp.Header.Get(api.ClusterHeader), halted: strings.TrimSpace(why)}
}

// addOutsiders begins the summary with the addresses that have halted or belong to another cluster, if there are any.
// The reasons for the halts follow on lines of their own.
func (r *report) addOutsiders(addresses []addressState) {
	var outsiders, reasons string
	for _, a := range addresses {
		isForeign := r.reply.Cluster != "" && !strings.HasPrefix(r.reply.Cluster, a.cluster)
		switch {
		case a.addr == r.Node: // The summary is about this node.
		case a.halted != "":
			outsiders += a.addr + " has halted. "
			reasons += "\n" + a.halted + "."
		case isForeign:
			outsiders += fmt.Sprintf("%s belongs to another cluster, %s. ", a.addr, api.ShortCluster(a.cluster))
		}
	}
	if outsiders == "" {
		return
	}
	text := fmt.Sprintf("%s%s reports: %s%s", outsiders, r.Node, r.reply.Summary.Text, reasons)
	r.reply.Summary = api.Summary{Level: "bad", Text: text}
	r.Body = api.JSON(r.reply)
}

// withOutsiders explains why there is no report, if a node that has halted or belongs to another cluster may have
// rejected our token.
func withOutsiders(err error, addresses []addressState) error {
	var first addressState // the first address that has a cluster
	for _, a := range addresses {
		switch {
		case a.halted != "":
			err = fmt.Errorf("%w. %s has halted: %s", err, a.addr, a.halted)
		case first.cluster == "":
			first = a
		case a.cluster != "" && a.cluster != first.cluster:
			err = fmt.Errorf("%w. %s and %s belong to different clusters", err, first.addr, a.addr)
		}
	}
	return err
}
