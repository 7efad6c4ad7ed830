package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// This file tests Update, which runs a function again until none of the keys that the function read has changed.

func TestConcurrentUpdatesCountExactlyDespiteLostResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		c := dialThrough(t, onWrites(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if requests.Add(1)%3 == 0 {
				loseResponse(w, r, node)
			} else {
				node.ServeHTTP(w, r)
			}
		}))

		var updates errgroup.Group
		for range 20 {
			updates.Go(func() error {
				return c.Update(t.Context(), func(tx *client.Tx) error {
					e, _ := tx.Get("n") // An absent key counts as 0.
					n, _ := strconv.Atoi(e.Value)
					tx.Set("n", fmt.Sprint(n+1))
					return nil
				})
			})
		}

		require.NoError(t, updates.Wait())
		assertValue(t, c, "n", "20")
	})
}

// Both keys change between the function's two reads, so its first run sees a state that never existed. Update must run
// the function again, whether that run succeeded or failed.
func TestUpdateDecidesNothingOnATornRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		for _, result := range []error{nil, errors.New("refused")} {
			txn(t, c, client.Set("a", "1"), client.Set("b", "1"))
			var seen []string

			err := c.Update(t.Context(), func(tx *client.Tx) error {
				a, _ := tx.Get("a")
				if len(seen) == 0 {
					txn(t, c, client.Set("a", "2"), client.Set("b", "2"))
				}
				b, _ := tx.Get("b")
				seen = append(seen, fmt.Sprintf("a=%s b=%s", a.Value, b.Value))
				return result
			})

			assert.Equal(t, result, err)
			assert.Equal(t, []string{"a=1 b=2", "a=2 b=2"}, seen)
		}
	})
}

// Without this check, two transactions could each write what the other has read (write skew).
func TestUpdateRunsAgainIfAKeyThatItOnlyReadChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		for _, change := range []string{"created", "overwritten"} {
			err := c.Update(t.Context(), func(tx *client.Tx) error {
				source, _ := tx.Get("source")
				if source.Value != change { // In the first run, the key changes after it was read.
					set(t, c, "source", change)
				}
				tx.Set("copy", source.Value)
				return nil
			})

			require.NoError(t, err)
			assertValue(t, c, "copy", change)
		}
	})
}

func TestUpdateSeesItsOwnWritesAndDropsThemOnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		refused := errors.New("refused")
		set(t, c, "a", "1")

		err := c.Update(t.Context(), func(tx *client.Tx) error {
			tx.Set("a", "2")
			e, _ := tx.Get("a")
			assert.Equal(t, "2", e.Value)
			tx.Delete("a")
			_, err := tx.Get("a")
			assert.ErrorIs(t, err, client.ErrNotFound)
			return refused
		})

		assert.Equal(t, refused, err)
		assertValue(t, c, "a", "1")
	})
}

func TestUpdateFailsIfItsFunctionIgnoresAFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			assert.Equal(t, "GET", r.Method, "Update must not commit after a failed read")
			respond(401, "unauthorized")(w, r, node)
		})

		err := c.Update(t.Context(), func(tx *client.Tx) error {
			e, _ := tx.Get("n")
			tx.Set("n", e.Value+"1")
			return nil
		})

		assert.ErrorIs(t, err, client.ErrRejected)
	})
}

func TestUpdateCanKeepATTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		txn(t, c, client.Set("kept", "1").WithTTL(time.Hour), client.Set("removed", "1").WithTTL(time.Hour))

		err := c.Update(t.Context(), func(tx *client.Tx) error {
			e, err := tx.Get("kept")
			tx.SetWithTTL("kept", "2", e.TTL)
			tx.Set("removed", "2")
			return err
		})

		require.NoError(t, err)
		assert.Equal(t, time.Hour, get(t, c, "kept").TTL)
		assert.Zero(t, get(t, c, "removed").TTL)
	})
}
