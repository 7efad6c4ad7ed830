package client

import (
	"context"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/cmd/dbdb/internal/transport"
)

// This file keeps the exported names of earlier releases working. New code should not use them.

// These types have moved to internal packages.
type (
	Answer = transport.Response
	Tokens = tokens.File
)

// SpeaksHTTPS is a TLS node's response to plain HTTP.
const SpeaksHTTPS = transport.HTTPSRequired

type accessKey struct{}

// In returns a context in which Ask uses these credentials.
func (a Access) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, accessKey{}, transport.Client(a))
}

// Ask sends a GET request to the node at addr.
func Ask(ctx context.Context, addr, path string) (Answer, error) {
	c, _ := ctx.Value(accessKey{}).(transport.Client)
	return c.Get(ctx, addr, path)
}

// IsSilent reports whether Ask connected and then timed out.
func IsSilent(err error) bool { return transport.IsUnresponsive(err) }
