package main

// This file carries the calls between the servers, on package net/rpc.

import (
	"errors"
	"log"
	"net"
	"net/rpc"
	"reflect"
	"time"
)

const (
	// callTimeout ends a call to a server that is frozen or cut off, because net/rpc has no timeout of its own.
	callTimeout = 3 * time.Second
	// retryPause keeps a loop from spinning while its attempts fail.
	retryPause = 100 * time.Millisecond
)

var errNoLeader = errors.New("this node knows no leader: try again")

// serviceName makes each call name its receiver. Otherwise another server at the same address could vote
// in the receiver's place, without the receiver's log.
func serviceName(server Member) string { return server.ID + "/" + server.Incarnation }

// callOverTCP gives each call a connection of its own, so no broken connection needs repair.
func callOverTCP(to Member, method string, args, reply any) error {
	deadline := time.Now().Add(callTimeout)
	conn, err := net.DialTimeout("tcp", to.Addr, callTimeout)
	if err != nil {
		return err
	}
	must(conn.SetDeadline(deadline))
	client := rpc.NewClient(conn)
	defer client.Close()
	return client.Call(serviceName(to)+"."+method, args, reply)
}

// callAndPrint serves the flag -v, so the files of Raft need no lines for it.
func callAndPrint(to Member, method string, args, reply any) error {
	err := callOverTCP(to, method, args, reply)
	log.Printf("%s to %s: %+v => %+v, error: %v", method, to.ID, args, reflect.Indirect(reflect.ValueOf(reply)), err)
	return err
}

// serveCalls runs each incoming call in a goroutine of its own.
func serveCalls(r *Raft, listener net.Listener) {
	must(rpc.RegisterName(serviceName(r.self), r))
	for {
		rpc.Accept(listener) // Accept logs its first error, such as a lack of file descriptors, and returns.
		time.Sleep(retryPause)
	}
}

// callLeader calls the server that this server takes for the leader. The leader calls itself like any
// other server, so a command has only one path. A failed call is never repeated, because the command
// could then take effect twice (§8).
func callLeader(r *Raft, method string, args, reply any) error {
	leaderID, members := r.cluster()
	to, isKnown := findMember(members, leaderID)
	if !isKnown {
		return errNoLeader
	}
	return r.call(to, method, args, reply)
}
