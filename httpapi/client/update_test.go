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
			[]fault{loseResponse, pass, pass}[requests.Add(1)%3](w, r, node)
		}))

		var updates errgroup.Group
		for range 20 {
			updates.Go(func() error {
				return c.Update(t.Context(), func(tx *client.Tx) error {
					e, _ := tx.Get("n")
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
				seen = append(seen, a.Value+b.Value)
				return result
			})
			assert.Equal(t, result, err)
			assert.Equal(t, []string{"12", "22"}, seen)
		}
	})
}

// Without this check, two transactions could each write what the other has read (write skew).
func TestUpdateRunsAgainIfAKeyThatItOnlyReadChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		for _, change := range []string{"created", "overwritten"} {
			require.NoError(t, c.Update(t.Context(), func(tx *client.Tx) error {
				source, _ := tx.Get("source")
				if source.Value != change {
					set(t, c, "source", change)
				}
				tx.Set("copy", source.Value)
				return nil
			}))
			assertValue(t, c, "copy", change)
		}
	})
}

func TestUpdateSeesItsOwnWritesAndDropsThemOnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, refused := dial(newNode(t)), errors.New("refused")
		set(t, c, "a", "1")
		assert.Equal(t, refused, c.Update(t.Context(), func(tx *client.Tx) error {
			tx.Set("a", "2")
			e, _ := tx.Get("a")
			assert.Equal(t, "2", e.Value)
			tx.Delete("a")
			_, err := tx.Get("a")
			assert.ErrorIs(t, err, client.ErrNotFound)
			return refused
		}))
		assertValue(t, c, "a", "1")
	})
}

func TestUpdateFailsIfItsFunctionIgnoresAFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialThrough(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			assert.Equal(t, "GET", r.Method)
			respond(401, "unauthorized")(w, r, node)
		})

		assert.ErrorIs(t, c.Update(t.Context(), func(tx *client.Tx) error {
			e, _ := tx.Get("n")
			tx.Set("n", e.Value+"1")
			return nil
		}), client.ErrRejected)
	})
}

func TestUpdateCanKeepATTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(newNode(t))
		txn(t, c, client.Set("kept", "1").WithTTL(time.Hour), client.Set("removed", "1").WithTTL(time.Hour))
		require.NoError(t, c.Update(t.Context(), func(tx *client.Tx) error {
			e, err := tx.Get("kept")
			tx.SetWithTTL("kept", "2", e.TTL)
			tx.Set("removed", "2")
			return err
		}))
		assert.Equal(t, time.Hour, get(t, c, "kept").TTL)
		assert.Zero(t, get(t, c, "removed").TTL)
	})
}
