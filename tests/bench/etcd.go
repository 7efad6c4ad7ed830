package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	// clientsPerConnection share a gRPC connection. With a connection for each client a get
	// costs the client and the server 1.5 times as much.
	clientsPerConnection = 64
	// redial is how long gRPC waits before it connects to a server again. Its default of a
	// second would count as part of an outage.
	redial = 2 * time.Millisecond
)

// etcdConn is etcd's own Go client.
type etcdConn struct {
	*clientv3.Client
	timeout time.Duration
}

func dialEtcd(addr string, n int, timeout time.Duration) (conns []conn, err error) {
	var shared *clientv3.Client
	for k := range n {
		if k%clientsPerConnection == 0 {
			if shared, err = openEtcd(addr, credentials{}); err != nil {
				return nil, err
			}
		}
		conns = append(conns, etcdConn{shared, timeout})
	}
	return conns, nil
}

func openEtcd(addr string, creds credentials) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{creds.url(addr)}, TLS: creds.tls.Clone(), Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: redial, Multiplier: 1, MaxDelay: redial}, MinConnectTimeout: time.Second,
		})},
	})
}

func (c etcdConn) set(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	_, err := c.Put(ctx, key, value)
	return err
}

func (c etcdConn) get(key string) (value string, found bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	resp, err := c.Get(ctx, key)
	if err != nil || len(resp.Kvs) == 0 {
		return "", false, err
	}
	return string(resp.Kvs[0].Value), true, nil
}

// close may be called by each client that shares the connection.
func (c etcdConn) close() { _ = c.Close() }

func etcdStatus(n *node, creds credentials) (s status, err error) {
	c, err := openEtcd(n.client, creds)
	if err != nil {
		return s, err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st, err := c.Status(ctx, creds.url(n.client))
	if err != nil {
		return s, err
	}
	members, err := c.MemberList(ctx)
	if err != nil {
		return s, err
	}
	return status{leads: st.Leader == st.Header.MemberId, ready: st.Leader != 0, voters: len(members.Members)}, nil
}
