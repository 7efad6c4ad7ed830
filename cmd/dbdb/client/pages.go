package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	dbdb "dbdb/httpapi/client"
)

// pageKeys is the usual limit of a page.
const pageKeys = 1000

// eachPage visits the keys with a prefix. It needs o.Limit, and ignores all other options but Prefix and KeysOnly.
// All pages must come from one cluster, so it cannot use the Go client's Page, which does not name the cluster.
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

// readPage returns the entries of one page, and binds the command to the cluster that served it.
func (c *client) readPage(ctx context.Context, path string) (page []dbdb.Entry, more bool, err error) {
	resp, err := c.do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, false, err
	}
	page, more, since, err := dbdb.ParsePage(resp)
	if err != nil {
		return nil, false, notDbdb(resp)
	}
	return page, more, c.bind(since)
}
