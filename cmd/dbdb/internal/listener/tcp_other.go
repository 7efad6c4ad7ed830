//go:build !linux

package listener

import "net"

// TCP listens with the default socket options.
func TCP(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
