// Command playground serves an interactive Raft visualization. It runs the production core, and you
// control message delivery, timeouts, crashes and disks.
//
//	go run ./tests/playground                    prints the page's address
//	go run ./tests/playground -open '#puzzle/3'  opens the page in a browser, here at a puzzle
//	go run ./tests/playground night.json         replays your cluster's elections: dbdb status -o json > night.json
//	go run ./tests/playground -site DIRECTORY    builds a static site
//
// To step through a rule, start three servers in a debugger, and deliver a message on the page:
//
//	$ dlv debug ./tests/playground -- '#free/0/cluster+3'
//	(dlv) break raft.(*Raft).HandleRequestVote
//	(dlv) continue
package main

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

const usualAddress = "localhost:8280"

func main() {
	address := flag.String("http", usualAddress, "serve the page at this address")
	open := flag.Bool("open", false, "open the page in a browser")
	site := flag.String("site", "", "write the page to this new directory instead")
	flag.Parse()
	var err error
	if *site != "" {
		var puzzles []puzzle
		if puzzles, err = loadPuzzles(); err == nil {
			err = writeSite(*site, puzzles)
		}
	} else {
		err = serve(*address, flag.Args(), *open)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "playground:", err)
		os.Exit(1)
	}
}

// serve takes the address of a play, as '#puzzle/3', and reports or logs of a cluster.
func serve(address string, args []string, open bool) error {
	if _, err := os.Stat("tests/playground/page"); err != nil {
		return fmt.Errorf("%w: run this in the root of the project", err)
	}
	play := ""
	if len(args) > 0 && strings.HasPrefix(args[0], "#") {
		play, args = args[0], args[1:]
	}
	if err := loadElections(args); err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if address == usualAddress && errors.Is(err, syscall.EADDRINUSE) { // another playground is open
		l, err = net.Listen("tcp", "localhost:0")
	}
	if err != nil {
		return err
	}
	url := "http://" + l.Addr().String() + "/" + play
	fmt.Println("Serving the playground (Ctrl-C stops it): " + url)
	if open {
		openPage(url)
	}
	return http.Serve(l, newServer())
}

// openPage opens a browser. Where there is none, the printed address is enough.
func openPage(url string) {
	command := "xdg-open"
	if runtime.GOOS == "darwin" {
		command = "open"
	}
	_ = exec.Command(command, url).Start()
}
