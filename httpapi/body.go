package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"

	"dbdb/kvstore/api"
)

// body reads the body of a request. Its memory grows as bytes arrive, whatever length the header
// promises.
func (s *Server) body(w http.ResponseWriter, r *http.Request) (body []byte, err error) {
	if enc := r.Header.Get("Content-Encoding"); enc != "" && enc != "identity" {
		return nil, api.EncodedBody.Because("Content-Encoding is not supported: send the body unencoded")
	}
	if r.Header.Get("Content-Range") != "" { // curl -C sends the rest of a file: it would replace the whole
		return nil, api.PartialBody.Because("send the whole body, without Content-Range")
	}
	if r.ContentLength > maxBodyBytes {
		err = &http.MaxBytesError{}
	} else {
		body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	}
	if err == nil {
		return body, nil
	}
	w.Header().Set("Connection", "close") // instead of reading the rest
	var limit *http.MaxBytesError
	var refused *api.Problem // of limiter
	switch {
	case errors.As(err, &refused):
		return nil, refused
	case errors.As(err, &limit):
		return nil, api.BodyTooLarge.Because("the body is larger than %d bytes", maxBodyBytes)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, api.RequestTimeout.Because("timed out reading the body")
	}
	return nil, api.InvalidJSON.Because("the body is truncated")
}
