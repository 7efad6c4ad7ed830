package client

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const healthTimeout = 3 * time.Second

// health is the health check of a container, which has no curl. A node that waits for a
// quorum is healthy: a restart would not help it.
func health(ctx context.Context, c *client) error {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	alive, err := c.send(ctx, http.MethodGet, "/healthz", nil)
	if err != nil {
		return c.noAnswer(err)
	}
	if alive.Status != http.StatusOK {
		return fmt.Errorf("%s is not healthy", c.target)
	}
	ready, err := c.send(ctx, http.MethodGet, "/readyz?verbose", nil)
	if err != nil {
		return c.noAnswer(err)
	}
	_, err = c.Out.Write(ready.Body)
	return err
}
