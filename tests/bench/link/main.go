// Command link is a slow network for servers on one machine. It accepts TCP connections at one
// loopback address, and relays each to the same port of another. Data arrives half a round trip late
// in each direction. The link limits no bandwidth and loses nothing, and it needs no privileges.
//
//	link -round-trip 10ms -from 127.0.0.3 -to 127.0.0.1 2221 2222 2223
//
// With -swing, the round trip changes every second, in a fixed sequence that SIGUSR1 restarts.
//
// The command prints a line once it listens at all ports.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

func main() {
	roundTrip := flag.Duration("round-trip", 10*time.Millisecond, "the delay of both directions together")
	swing := flag.Duration("swing", 0, "the most that is added to the round trip, anew every second")
	from := flag.String("from", "127.0.0.3", "the host at which the link listens")
	to := flag.String("to", "127.0.0.1", "the host at which the servers listen")
	flag.Parse()

	runtime.GOMAXPROCS(1) // Further threads would spin on the cores that the servers need.
	weather := newWeather(*roundTrip, *swing)
	restarts := make(chan os.Signal, 1)
	signal.Notify(restarts, syscall.SIGUSR1)
	go func() {
		for range restarts {
			weather.restart()
		}
	}()

	failed := make(chan error)
	for _, port := range flag.Args() {
		listener, err := net.Listen("tcp", net.JoinHostPort(*from, port))
		if err != nil {
			log.Fatal(err)
		}
		go func() { failed <- serve(listener, net.JoinHostPort(*to, port), weather.delay) }()
	}
	fmt.Println("listening")
	log.Fatal(<-failed)
}

// serve relays each connection to the server, with the delay in each direction.
func serve(listener net.Listener, server string, delay func() time.Duration) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go relay(conn, server, delay)
	}
}

// relay returns when both directions of a connection have ended.
func relay(caller net.Conn, server string, delay func() time.Duration) {
	defer func() { _ = caller.Close() }()
	callee, err := net.Dial("tcp", server)
	if err != nil {
		return // The server has not started yet, and the caller will retry.
	}
	defer func() { _ = callee.Close() }()
	var directions sync.WaitGroup
	directions.Go(func() { carry(caller, callee, delay) })
	directions.Go(func() { carry(callee, caller, delay) })
	directions.Wait()
}

// packet is the data of one read.
type packet struct {
	data []byte
	due  time.Time
}

// maxPackets may be in flight in one direction. A sender that exceeds this limit has to wait.
const maxPackets = 1 << 14

// carry copies one direction of a connection. It keeps reading while earlier packets are in flight, so
// a sender that pipelines its messages pays the delay only once. When the delay falls, a packet still
// waits for the packets before it, as in TCP.
func carry(from io.Reader, to io.WriteCloser, delay func() time.Duration) {
	inFlight := make(chan packet, maxPackets)
	go receive(from, inFlight, delay)

	alarm, err := newAlarm()
	if err != nil {
		log.Fatal(err)
	}
	for p := range inFlight {
		if err := alarm.sleepUntil(p.due); err != nil {
			log.Fatal(err)
		}
		// If the write fails, the opposite direction fails too. It then closes from, which ends this loop.
		_, _ = to.Write(p.data)
	}
	_ = errors.Join(alarm.close(), to.Close())
}

// receive stamps each packet with its time of delivery. It closes inFlight when the sender hangs up.
func receive(from io.Reader, inFlight chan<- packet, delay func() time.Duration) {
	defer close(inFlight)
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			inFlight <- packet{data: slices.Clone(buffer[:n]), due: time.Now().Add(delay())}
		}
		if err != nil {
			return
		}
	}
}
