package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"dbdb/raft"
)

// This file validates the hosts and addresses that nodes advertise.

// pattern is a regular expression that is compiled on each use. Patterns are rarely used, and
// compiling them at initialization would slow the start of every client command.
type pattern string

// MatchString reports whether s matches the pattern.
func (p pattern) MatchString(s string) bool { return regexp.MustCompile(string(p)).MatchString(s) }

// hostPattern matches DNS names and IPv4 addresses.
const hostPattern = pattern(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// ValidHost returns an error unless host is a DNS name or an IP address, without a port.
func ValidHost(host string) error {
	bare := strings.Trim(host, "[]")
	if bare != host && ValidHost(bare) == nil {
		return fmt.Errorf("%q has brackets, which are only for an address with a port: write %s", host, bare)
	}
	ip, err := netip.ParseAddr(host)
	if err == nil && ip.Zone() == "" { // an IPv6 zone means nothing on another machine
		return nil
	}
	if len(host) > 255 || !hostPattern.MatchString(host) {
		return fmt.Errorf("%q is not a valid hostname", Shorten(host))
	}
	return nil
}

// ValidAddress returns an error unless addr has the form host:port.
func ValidAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || len(addr) > raft.MaxAddrBytes {
		return fmt.Errorf("%q is not host:port", Shorten(addr))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return fmt.Errorf("%q has no port between 1 and 65535", Shorten(addr))
	}
	return ValidHost(host)
}

// IsLoopback reports whether host is "localhost" or a loopback address.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}
