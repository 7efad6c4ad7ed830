package httpclient

import (
	"errors"
	"net"
	"runtime"
	"strings"
)

// ErrMDNS replaces the failed lookup of a name such as pi1.local. Other programs on the host may resolve
// it through NSS modules, which a static binary cannot load.
var ErrMDNS = errors.New("lookup failed (a static build cannot resolve mDNS names: use an IP address, DNS or /etc/hosts)")

// ExplainMDNS returns ErrMDNS where it applies, and otherwise err. Longer names, such as those in
// Kubernetes' cluster.local, are ordinary DNS.
func ExplainMDNS(err error) error {
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && runtime.GOOS == "linux" {
		if _, domain, _ := strings.Cut(lookup.Name, "."); strings.EqualFold(domain, "local") {
			return &net.OpError{Op: "dial", Net: "tcp", Err: ErrMDNS}
		}
	}
	return err
}
