package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"

	"dbdb/kvstore/api"
)

// This file reads a request's body. A first reading can skip it.

// readBody reads the whole body of a request. Its buffer grows only as bytes arrive, so a client cannot
// make the node allocate memory merely by claiming a large Content-Length.
func readBody(w http.ResponseWriter, r *http.Request) (body []byte, err error) {
	if enc := r.Header.Get("Content-Encoding"); enc != "" && enc != "identity" {
		return nil, api.EncodedBody.Because("Content-Encoding is not supported: send the body unencoded")
	}
	if r.Header.Get("Content-Range") != "" {
		// A resumed upload (curl -C) sends only the end of a file, which would replace the whole value.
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
	w.Header().Set("Connection", "close") // the rest of the body will not be read
	var tooLarge *http.MaxBytesError
	var rejection *api.Problem // limitedConn.Read returns one if the node lacks memory for the body
	switch {
	case errors.As(err, &rejection):
		return nil, rejection
	case errors.As(err, &tooLarge):
		return nil, api.BodyTooLarge.Because("the body is larger than %d bytes", maxBodyBytes)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, api.RequestTimeout.Because("timed out reading the body")
	}
	return nil, api.InvalidJSON.Because("the body is truncated")
}
