// Package hostport validates the hosts and addresses that nodes advertise.
//
// This package is dbdb's own, and promises nothing to other programs.
package hostport

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"dbdb/kvstore/usertext"
	"dbdb/raft"
)

// hostPattern matches DNS names and IPv4 addresses.
const hostPattern = `^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`

// ValidateHost returns an error unless host is a DNS name or an IP address, without a port.
func ValidateHost(host string) error {
	bare := strings.Trim(host, "[]")
	if bare != host && ValidateHost(bare) == nil {
		return fmt.Errorf("%q has brackets, which are only for an address with a port: write %s", host, bare)
	}
	ip, err := netip.ParseAddr(host)
	if err == nil && ip.Zone() == "" { // an IPv6 zone means nothing on another machine
		return nil
	}
	if len(host) > 255 || !regexp.MustCompile(hostPattern).MatchString(host) {
		return fmt.Errorf("%q is not a valid hostname", usertext.Shorten(host))
	}
	return nil
}

// Validate returns an error unless addr has the form host:port.
func Validate(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || len(addr) > raft.MaxAddrBytes {
		return fmt.Errorf("%q is not host:port", usertext.Shorten(addr))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return fmt.Errorf("%q has no port between 1 and 65535", usertext.Shorten(addr))
	}
	return ValidateHost(host)
}

// IsLoopback reports whether host is "localhost" or a loopback address.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && addr.IsLoopback())
}
