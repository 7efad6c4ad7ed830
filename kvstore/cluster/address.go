package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"dbdb/raft"
)

// hostPattern matches DNS names and IPv4 addresses.
const hostPattern = pattern(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// ValidHost returns an error unless host is a name or an address, without a port.
func ValidHost(host string) error {
	if bare := strings.Trim(host, "[]"); bare != host && ValidHost(bare) == nil {
		return fmt.Errorf("%q has brackets, which are only for an address with a port: write %s", host, bare)
	}
	ip, err := netip.ParseAddr(host)
	if ip.Zone() != "" || err != nil && (len(host) > 255 || !hostPattern.MatchString(host)) {
		return fmt.Errorf("%q is not a valid hostname", Shorten(host))
	}
	return nil
}

// ValidAddress returns an error unless addr is a host and a port.
func ValidAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || len(addr) > raft.MaxAddrBytes {
		return fmt.Errorf("%q is not host:port", Shorten(addr))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q has no port between 1 and 65535", Shorten(addr))
	}
	return ValidHost(host)
}

// IsLoopback reports whether host means "this machine" on every machine.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}
