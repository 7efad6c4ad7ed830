package client

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	dbdb "dbdb/httpapi/client"
)

// eachPage visits the keys with a prefix, all in one cluster. The Go client's Page does not say which cluster
// served it.
func (c *client) eachPage(ctx context.Context, o dbdb.PageOptions, use func([]dbdb.Entry) error) error {
	query := url.Values{"prefix": {o.Prefix}, "limit": {strconv.Itoa(o.Limit)}}
	if o.KeysOnly {
		query.Set("values", "false")
	}
	for {
		page, more, err := c.readPage(ctx, "/v1/kv?"+query.Encode())
		if err != nil {
			return err
		}
		err = use(page)
		if err != nil || !more {
			return err
		}
		query.Set("after", page[len(page)-1].Key)
	}
}

// pageLine is an entry, or the marker that ends a page.
type pageLine struct {
	Key, Value string
	Base64     []byte
	Index      uint64
	TTL        int
	Since      string // only in the marker
	More       bool
}

// readPage returns the entries of one page, and binds the command to the cluster that served it.
func (c *client) readPage(ctx context.Context, path string) (page []dbdb.Entry, more bool, err error) {
	resp, err := c.do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, false, err
	}
	for text := range bytes.Lines(resp.Body) {
		var l pageLine
		if json.Unmarshal(text, &l) != nil {
			break
		}
		if l.Since != "" {
			return page, l.More, c.bind(l.Since)
		}
		ttl := time.Duration(l.TTL) * time.Second
		page = append(page, dbdb.Entry{Key: l.Key, Value: l.Value + string(l.Base64), Index: l.Index, TTL: ttl})
	}
	return nil, false, notDbdb(resp)
}
