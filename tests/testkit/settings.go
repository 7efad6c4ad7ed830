package testkit

import (
	"cmp"
	"os"
	"strings"
)

// ClearSettings removes dbdb's environment variables from this process. A package whose tests start the binary
// calls it first. Otherwise the binary would inherit the user's settings, and work on the user's data or cluster.
//
// It also exempts loopback from the user's proxy, to which curl and Python would send even a request for localhost.
func ClearSettings() {
	Must(os.Setenv("no_proxy", "localhost,127.0.0.1,127.0.0.0/8,::1,"+cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))))
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "DBDB_") {
			Must(os.Unsetenv(name))
		}
	}
}
