//go:build generated

package generated

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"

	"github.com/ogen-go/ogen/ogenerrors"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestGeneratedClient runs these tests. The names that this file does not declare are generated.

// token is a bearer token. The empty token sends none.
type token string

func (s token) Bearer(context.Context, OperationName) (Bearer, error) {
	if s == "" {
		return Bearer{}, ogenerrors.ErrSkipClientSecurity
	}
	return Bearer{Token: string(s)}, nil
}

func (token) Basic(context.Context, OperationName) (Basic, error) {
	return Basic{}, ogenerrors.ErrSkipClientSecurity
}

func connect(t *testing.T, cluster *dbdbtest.Cluster, node *dbdbtest.Node, s token) *Client {
	httpClient := cluster.HTTPClient()
	httpClient.Timeout = time.Minute
	c, err := NewClient(node.URL, s, WithClient(httpClient))
	require.NoError(t, err)
	return c
}

// withNode runs a test in virtual time, with a client of a single-node cluster.
func withNode(t *testing.T, test func(*testing.T, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 1)
		test(t, connect(t, cluster, cluster.Nodes[0], ""))
	})
}

// startWithTokens starts a node that accepts the full token "root" and the scoped token "app".
func startWithTokens(t *testing.T) *dbdbtest.Cluster {
	path := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(path, []byte("root\napp write:a/\n"), 0o600))
	return dbdbtest.NewVirtual(t, 1, dbdbtest.TokenFile(t, path))
}

// expect returns a function that takes the results of a call, and requires a response of type *T.
func expect[T any](t *testing.T) func(response any, err error) *T {
	return func(response any, err error) *T {
		t.Helper()
		require.NoError(t, err)
		require.IsType(t, new(T), response, "%+v", response)
		return response.(*T)
	}
}

func read(t *testing.T, r io.Reader) string {
	text, err := io.ReadAll(r)
	require.NoError(t, err)
	return string(text)
}

func set(key Key, value string) ApplyReq {
	return NewOperationApplyReq(NewSetOperation(Set{Key: key, Value: NewOptNilString(value)}))
}

func body(value string) PutValueReq { return PutValueReq{Data: strings.NewReader(value)} }

func get(t *testing.T, c *Client, key Key) *DataHeaders {
	return expect[DataHeaders](t)(c.Get(t.Context(), GetParams{Key: key}))
}

// scan returns the response unread, because a watch does not end.
func scan(t *testing.T, c *Client, params ScanParams) *ScanOKRawApplicationXNdjson {
	raw := expect[ScanOKRawApplicationXNdjson](t)(c.Scan(t.Context(), params))
	t.Cleanup(func() { raw.Response.Body.Close() })
	return raw
}

func TestSetAndGet(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		assert.False(t, get(t, c, "a b&☃").DbdbFound)
		for _, value := range []string{"23", ""} {
			expect[ApplyOK](t)(c.Apply(t.Context(), set("a b&☃", value), ApplyParams{}))
			got := get(t, c, "a b&☃")
			assert.True(t, got.DbdbFound)
			assert.Equal(t, value, got.Response.Data)
		}
	})
}

func TestNullFields(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		o := Set{Key: "x", Value: NewOptNilString("23")}
		o.Base64.SetToNull()
		o.TTL.SetToNull()
		expect[ApplyOK](t)(c.Apply(t.Context(), NewOperationApplyReq(NewSetOperation(o)), ApplyParams{}))
		assert.Equal(t, "23", get(t, c, "x").Response.Data)
	})
}

func TestTransaction(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		old := expect[ApplyOK](t)(c.Apply(t.Context(), set("old", "1"), ApplyParams{}))
		transaction := NewTransactionApplyReq(Transaction{
			NewSetOperation(Set{Key: "new", Base64: NewOptNilByte([]byte{0xff}), TTL: NewOptNilTTL(30)}),
			NewDeleteOperation(Delete{Key: "old", If: NewOptPrecondition(Precondition(old.DbdbIndex))}),
			NewCheckOperation(Check{Key: "absent", If: 0}),
		})
		expect[ApplyOK](t)(c.Apply(t.Context(), transaction, ApplyParams{}))
		assert.False(t, get(t, c, "old").DbdbFound)
		got := expect[GetValueOKApplicationOctetStreamHeaders](t)(c.GetValue(t.Context(), GetValueParams{Key: "new"}))
		assert.Equal(t, "\xff", read(t, got.Response))
		assert.Equal(t, NewOptTTL(30), got.DbdbTTL)
	})
}

func TestRawValue(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		const key = "a/../b c?%"
		put := expect[PutValueNoContent](t)(c.PutValue(t.Context(), body("23"), PutValueParams{Key: key}))
		assert.Equal(t, "23", get(t, c, key).Response.Data, "the path changed the key")
		got := expect[GetValueOKTextPlainHeaders](t)(c.GetValue(t.Context(), GetValueParams{Key: key}))
		assert.Equal(t, "23", read(t, got.Response))
		expect[NotModified](t)(c.GetValue(t.Context(), GetValueParams{Key: key, IfNoneMatch: put.ETag}))

		expect[DeleteKeyNoContent](t)(c.DeleteKey(t.Context(), DeleteKeyParams{Key: key}))
		missing := expect[ProblemHeaders](t)(c.GetValue(t.Context(), GetValueParams{Key: key}))
		assert.Equal(t, ErrorCodeUnknownKey, missing.Response.Code)
	})
}

func TestCompareAndSwap(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		create := PutValueParams{Key: "x", IfNoneMatch: NewOptIfAbsent("*")}
		first := expect[PutValueNoContent](t)(c.PutValue(t.Context(), body("1"), create))
		second := expect[ApplyOK](t)(c.Apply(t.Context(), set("x", "2"), ApplyParams{IfMatch: first.ETag}))
		failed := expect[ConditionFailedHeaders](t)(c.Apply(t.Context(), set("x", "3"), ApplyParams{IfMatch: first.ETag}))
		assert.Equal(t, NewOptString("x"), failed.Response.Key)
		assert.Equal(t, NewOptInt64(int64(second.DbdbIndex)), failed.Response.Index)
		assert.Equal(t, "2", get(t, c, "x").Response.Data)
	})
}

func TestKeyedWriteWithAScopedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := startWithTokens(t)
		c := connect(t, cluster, cluster.Nodes[0], "app")
		query := ScanParams{Limit: NewOptInt(1), Values: NewOptBool(false), Watch: NewOptBool(false)}
		position := Position(scan(t, c, query).Response.Header.Get("Dbdb-Position"))
		keyed := ApplyParams{IdempotencyKey: NewOptString("k"), DbdbPosition: NewOptPosition(position)}
		first := expect[ApplyOK](t)(c.Apply(t.Context(), set("a/x", "1"), keyed))
		retry := expect[ApplyOK](t)(c.Apply(t.Context(), set("a/x", "1"), keyed))
		assert.Equal(t, IdempotencyReplayed, retry.DbdbIdempotency.Value)
		assert.Equal(t, first.DbdbIndex, retry.DbdbIndex)
	})
}

func TestScan(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		for _, key := range []Key{"a", "p/1", "p/2", "p/3"} {
			expect[ApplyOK](t)(c.Apply(t.Context(), set(key, "v"), ApplyParams{}))
		}
		page := scan(t, c, ScanParams{Prefix: NewOptString("p/"), After: NewOptString("p/1"), Limit: NewOptInt(1)})
		assert.Regexp(t, `^{"key":"p/2","value":"v",.*\n.*"more":true}\n$`, read(t, page.Response.Body))
	})
}

func TestWatchDeliversLinesWhileItRuns(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		watch := scan(t, c, ScanParams{Key: NewOptKey("x"), Watch: NewOptBool(true)})
		expect[ApplyOK](t)(c.Apply(t.Context(), set("x", "23"), ApplyParams{}))
		lines := bufio.NewScanner(watch.Response.Body)
		for !strings.Contains(lines.Text(), `"value":"23"`) {
			require.True(t, lines.Scan(), "the watch ended: %v", lines.Err())
		}
	})
}

func TestRenew(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		put := expect[PutValueNoContent](t)(c.PutValue(t.Context(), body("1"), PutValueParams{Key: "x", TTL: NewOptTTL(10)}))
		renew := RenewKeyParams{Key: "x", Renew: true, IfMatch: put.ETag}
		for range 4 {
			time.Sleep(5 * time.Second)
			expect[RenewKeyNoContent](t)(c.RenewKey(t.Context(), renew))
		}
		time.Sleep(20 * time.Second)
		expect[NotFoundHeaders](t)(c.RenewKey(t.Context(), RenewKeyParams{Key: "x", Renew: true}))
	})
}

func TestQueue(t *testing.T) {
	withNode(t, func(t *testing.T, c *Client) {
		hasTurn := func(waiter string) bool {
			return expect[PollQueueOKHeaders](t)(c.PollQueue(t.Context(), PollQueueParams{Key: "job", Waiter: waiter})).Response.Turn
		}
		assert.True(t, hasTurn("a"))
		assert.False(t, hasTurn("b"))
		expect[LeaveQueueNoContent](t)(c.LeaveQueue(t.Context(), LeaveQueueParams{Key: "job", Waiter: "a"}))
		assert.True(t, hasTurn("b"))
	})
}

func TestMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 3)
		c := connect(t, cluster, cluster.Leader(), "")
		status := expect[StatusHeaders](t)(c.GetStatus(t.Context(), GetStatusParams{})).Response
		assert.Equal(t, StatusStateLeader, status.State)
		report := expect[ClusterHeaders](t)(c.GetCluster(t.Context(), GetClusterParams{})).Response
		assert.Len(t, report.Nodes, 3)
		members := expect[MembersHeaders](t)(c.ListMembers(t.Context(), ListMembersParams{})).Response
		assert.Len(t, members.Members, 3)

		transfer := expect[TransferHeaders](t)(c.TransferLeadership(t.Context(), OptNilTransferLeadershipReq{}, TransferLeadershipParams{}))
		assert.NotEqual(t, status.Name, transfer.Response.Leader)
		remaining := expect[MembersHeaders](t)(c.RemoveMember(t.Context(), RemoveMemberParams{Name: status.Name})).Response
		assert.Len(t, remaining.Members, 2)
	})
}

func TestRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := startWithTokens(t)
		apply := func(s token, request ApplyReq, params ApplyParams) (ApplyRes, error) {
			return connect(t, cluster, cluster.Nodes[0], s).Apply(t.Context(), request, params)
		}
		unauthorized := expect[UnauthorizedHeaders](t)(apply("wrong", set("x", "1"), ApplyParams{}))
		assert.Equal(t, ErrorCodeUnauthorized, unauthorized.Response.Code)
		forbidden := expect[ForbiddenHeaders](t)(apply("app", set("x", "1"), ApplyParams{}))
		assert.Equal(t, NewOptString("write:a/"), forbidden.Response.Scope)
		invalid := expect[BadRequestHeaders](t)(apply("root", NewOperationApplyReq(NewSetOperation(Set{Key: "x"})), ApplyParams{}))
		assert.Equal(t, ErrorCodeMissingValue, invalid.Response.Code)
		foreign := expect[ConflictHeaders](t)(apply("root", set("x", "1"), ApplyParams{DbdbCluster: NewOptString("00000000")}))
		assert.Equal(t, ErrorCodeOtherCluster, foreign.Response.Code)
	})
}

func TestWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := dbdbtest.NewVirtual(t, 2)
		cluster.Nodes[1].Stop()
		cluster.Nodes[0].Start() // so that it has never heard from its peer
		c := connect(t, cluster, cluster.Nodes[0], "")
		unavailable := expect[UnavailableHeaders](t)(c.Apply(t.Context(), set("x", "1"), ApplyParams{}))
		assert.Equal(t, ErrorCodeNoLeader, unavailable.Response.Code)
		assert.Positive(t, unavailable.RetryAfter)
		expect[CheckReadinessServiceUnavailableHeaders](t)(c.CheckReadiness(t.Context(), CheckReadinessParams{}))
		report := expect[ClusterHeaders](t)(c.GetCluster(t.Context(), GetClusterParams{})).Response
		require.Len(t, report.Nodes, 2)
		assert.Nil(t, report.Nodes[1].Status.Members, "the silent peer's members are null")
	})
}
