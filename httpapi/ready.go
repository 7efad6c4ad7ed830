package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"dbdb/kvstore/cluster"
)

// healthz answers whether the process works. It does not depend on other nodes: otherwise an
// orchestrator would kill a healthy minority.
func (s *Server) healthz(w http.ResponseWriter, r *http.Request) error {
	c := cluster.Check{Name: "loop"}
	if s.cluster.Ping(r.Context()) != nil {
		c.Reason = "the node is unresponsive"
	}
	return answerChecks(w, r, []cluster.Check{c})
}

// readyz answers whether the node can serve clients.
func (s *Server) readyz(w http.ResponseWriter, r *http.Request) error {
	return answerChecks(w, r, s.cluster.Checks(s.backend.Info()))
}

// answerChecks answers "ok", or with a list like that of Kubernetes if a check fails or ?verbose
// asks for it.
func answerChecks(w http.ResponseWriter, r *http.Request, checks []cluster.Check) error {
	params, err := parseQuery(r.URL.RawQuery, "verbose")
	if err != nil {
		return err
	}
	_, verbose := params["verbose"]
	status, text := http.StatusOK, "ok\n"
	if !cluster.Ready(checks) {
		status, verbose = http.StatusServiceUnavailable, true
		w.Header().Set("Retry-After", "1")
	}
	if verbose {
		text = describe(checks)
	}
	reply(w, status, textType, []byte(text))
	return nil
}

func describe(checks []cluster.Check) string {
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
