package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// This file logs writes, reads of one key, and error responses at debug level. No line holds a key, a
// value or a token, so none holds a path or an error's detail either. A first reading can skip the file.

func (s *Server) logsDebug() bool { return s.log.Enabled(context.Background(), slog.LevelDebug) }

// logRequest logs that a valid request has arrived. Its kind is "read" or "write".
func (s *Server) logRequest(kind string) {
	if s.logsDebug() {
		s.log.Debug(s.backend.Info().Name+" receives a "+kind+" from a client", "event", "request")
	}
}

// logWriteResponse logs the response to a write that took effect at the given index. The entry is
// that of the write's last attempt. It is a later one if that attempt was a duplicate.
func (s *Server) logWriteResponse(index, entry raft.Index, term raft.Term) {
	if !s.logsDebug() {
		return
	}
	text := fmt.Sprintf("%s responds with Dbdb-Index %d", s.backend.Info().Name, index)
	if entry != index {
		text += fmt.Sprintf("; entry %d was a duplicate", entry)
	}
	s.log.Debug(text, "event", "response", "index", uint64(index), "term", uint64(term))
}

// logFailedCondition logs the entry of a write that gets a 412, because that response has no Dbdb-Index.
func (s *Server) logFailedCondition(entry raft.Index, term raft.Term) {
	if s.logsDebug() {
		text := fmt.Sprintf("%s finds that a condition of entry %d has failed", s.backend.Info().Name, entry)
		s.log.Debug(text, "event", "condition", "index", uint64(entry), "term", uint64(term))
	}
}

// logReadResponse logs the response to a read that has succeeded. Server.read has set the headers.
func (s *Server) logReadResponse(h http.Header) {
	if s.logsDebug() {
		s.log.Debug(s.backend.Info().Name+" responds with Dbdb-Applied "+h.Get("Dbdb-Applied"), "event", "response")
	}
}

// logErrorResponse logs the response to a request that has failed.
func (s *Server) logErrorResponse(p *api.Problem) {
	if s.logsDebug() {
		s.log.Debug(fmt.Sprintf("%s responds with %d %s", s.backend.Info().Name, p.Status, p.Code), "event", "response")
	}
}
