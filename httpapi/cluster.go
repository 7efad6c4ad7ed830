package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// What an operator, or a node that joins, asks about the cluster.

// memberPath is before the name of one member: DELETE /v1/members/node2.
const memberPath = "/v1/members/"

// asJSON answers each request with what ask returns.
func asJSON[T any](ask func() (T, error)) handler {
	return func(w http.ResponseWriter, _ *http.Request) error {
		v, err := ask()
		return replyWith(w, v, err)
	}
}

func replyWith(w http.ResponseWriter, v any, err error) error {
	if err == nil {
		reply(w, http.StatusOK, jsonType, cluster.JSON(v))
	}
	return err
}

// refuseOldJoin answers POST /join of an earlier version: nodes now ask on the Raft port.
func (s *Server) refuseOldJoin(_ http.ResponseWriter, r *http.Request) error {
	return s.cluster.RefuseOldJoin(r.RemoteAddr)
}

// removeMember answers DELETE /v1/members/{name}.
func (s *Server) removeMember(w http.ResponseWriter, r *http.Request) error {
	if _, err := parseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	rest, err := s.cluster.Remove(r.Context(), r.URL.Path[len(memberPath):])
	return replyWith(w, rest, err)
}

// status answers GET /v1/status.
func (s *Server) status(w http.ResponseWriter, r *http.Request) error {
	if err := s.cluster.Ping(r.Context()); err != nil {
		return err
	}
	return replyWith(w, s.cluster.Status(s.backend.Info()), nil)
}

// report answers GET /v1/cluster.
func (s *Server) report(w http.ResponseWriter, r *http.Request) error {
	if _, err := parseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	s.reports.send(w, s.cluster)
	return nil
}

// transfer answers POST /v1/leader/transfer: the leader hands over to the member in ?to= or
// {"to":"node2"}. Without one it chooses (thesis §3.10).
func (s *Server) transfer(w http.ResponseWriter, r *http.Request) error {
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	to, err := parseTransfer(r.URL.RawQuery, body)
	if err != nil {
		return err
	}
	leader, err := s.cluster.Transfer(r.Context(), to)
	return replyWith(w, leader, err)
}

// parseTransfer returns "" if the leader may choose.
func parseTransfer(query string, body []byte) (to string, err error) {
	params, err := parseQuery(query, "to")
	if err != nil {
		return "", err
	}
	to, given := params["to"]
	if len(body) > 0 {
		m, err := decodeFields(body, "to")
		switch {
		case err != nil:
			return "", err
		case given && m[0].present:
			return "", api.InvalidTarget.Because("the target is given twice: in the query and in the body")
		case m[0].present:
			to, given = string(m[0].value), true
		}
	}
	if given && to == "" {
		return "", api.InvalidTarget.Because("the target is empty; omit it to let the leader choose")
	}
	return to, nil
}

// finalize answers POST /v1/upgrade/finalize.
func (s *Server) finalize(w http.ResponseWriter, r *http.Request) error {
	if _, err := parseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	version, err := s.cluster.Finalize(r.Context())
	return replyWith(w, version, err)
}

// healthz answers whether the process works. It does not depend on other nodes: otherwise an
// orchestrator would kill a healthy minority.
func (s *Server) healthz(w http.ResponseWriter, r *http.Request) error {
	c := api.Check{Name: "loop"}
	if s.cluster.Ping(r.Context()) != nil {
		c.Reason = "the node is unresponsive"
	}
	return answerChecks(w, r, []api.Check{c})
}

// readyz answers whether the node can serve clients.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) error {
	return answerChecks(w, r, s.cluster.Checks(s.backend.Info()))
}

// answerChecks answers "ok", or with a list like that of Kubernetes if a check fails or ?verbose
// asks for it.
func answerChecks(w http.ResponseWriter, r *http.Request, checks []api.Check) error {
	params, err := parseQuery(r.URL.RawQuery, "verbose")
	if err != nil {
		return err
	}
	_, verbose := params["verbose"]
	status, text := http.StatusOK, "ok\n"
	if !api.Ready(checks) {
		status, verbose = http.StatusServiceUnavailable, true
		w.Header().Set("Retry-After", "1")
	}
	if verbose {
		text = describe(checks)
	}
	reply(w, status, textType, []byte(text))
	return nil
}

func describe(checks []api.Check) string {
	var b strings.Builder
	for _, c := range checks {
		if c.Reason == "" {
			fmt.Fprintf(&b, "[+]%s ok\n", c.Name)
		} else {
			fmt.Fprintf(&b, "[-]%s failed: %s\n", c.Name, c.Reason)
		}
	}
	return b.String()
}
