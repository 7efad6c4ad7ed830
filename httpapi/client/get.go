package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// This file reads one key.

const (
	// getPath takes the key in the query, because proxies may alter paths.
	getPath = "/get?key="
	rawType = "application/octet-stream"
)

// acceptRaw asks for the value's bytes. A node of an older release ignores the header, and sends JSON.
var acceptRaw = http.Header{"Accept": {rawType}}

// Get is a linearizable read of one key. If the key does not exist, the error matches ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) (Entry, error) {
	e, cluster, err := c.get(ctx, key, binding{})
	if cluster == "" && (err == nil || errors.Is(err, ErrNotFound)) {
		// An old node does not name its cluster, which may be the wrong one. A bound call verifies the node first.
		e, _, err = c.get(ctx, key, boundTo(""))
	}
	return e, err
}

func notFound(key string) error { return fmt.Errorf("key %q %w", key, ErrNotFound) }

// get reads a key. It also returns the cluster that responded, even if the key does not exist there.
func (c *Client) get(ctx context.Context, key string, b binding) (_ Entry, cluster string, _ error) {
	if err := validateKey(key); err != nil {
		return Entry{}, "", err
	}
	if c.isGetBlocked.Load() {
		return c.getByScan(ctx, key, b)
	}
	a, err := c.run(ctx, call{Request: Request{Path: getPath + url.QueryEscape(key), Header: acceptRaw}, binding: b, hedged: true})
	if e, failed := errors.AsType[*Error](err); failed && isRejection(e) && (e.Code == "not_text" || e.Code == "") {
		entry, cluster, err := c.getByScan(ctx, key, b)
		if e.Code == "" && cluster != "" {
			// A proxy rejects getPath, and each rejection costs a connection. Use scans for a while.
			c.isGetBlocked.Store(true)
			time.AfterFunc(time.Minute, func() { c.isGetBlocked.Store(false) })
		}
		return entry, cluster, err
	}
	if err != nil {
		return Entry{}, "", err
	}
	if a.response.Header.Get("Dbdb-Found") == "false" {
		return Entry{}, a.servedBy, notFound(key)
	}
	e, isComplete := parseEntry(key, a.response)
	if !isComplete {
		return c.getByScan(ctx, key, b)
	}
	return e, a.servedBy, nil
}

// parseEntry decodes the response for a key that exists. isComplete is false if the index or the value is missing.
func parseEntry(key string, r Response) (_ Entry, isComplete bool) {
	tag := strings.TrimPrefix(r.Header.Get("ETag"), "W/") // A proxy may have marked the ETag as weak.
	index, err := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
	if err != nil {
		return Entry{}, false
	}
	e := Entry{Key: key, Index: index}
	if ttl := r.Header.Get("Dbdb-Ttl"); ttl != "" {
		seconds, _ := strconv.Atoi(ttl)
		e.TTL = time.Duration(seconds) * time.Second
	}
	if strings.HasPrefix(r.Header.Get("Content-Type"), rawType) {
		e.Value = string(r.Body)
		return e, true
	}
	var reply struct{ Data *string }
	if json.Unmarshal(r.Body, &reply) != nil || reply.Data == nil {
		return Entry{}, false
	}
	e.Value = *reply.Data
	return e, true
}

// getByScan reads a key as the first result of a prefix scan. It is the fallback for a binary value on an old node, and
// for a proxy that rejects getPath or removes the ETag.
func (c *Client) getByScan(ctx context.Context, key string, b binding) (_ Entry, cluster string, _ error) {
	p, err := c.scan(ctx, url.Values{"prefix": {key}, "limit": {"1"}}, b)
	switch {
	case err != nil:
		return Entry{}, "", err
	case len(p.entries) == 0 || p.entries[0].Key != key:
		return Entry{}, p.cluster, notFound(key)
	}
	return p.entries[0], p.cluster, nil
}
