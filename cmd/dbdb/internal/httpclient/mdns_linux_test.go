package httpclient

import (
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyLookupsOfMDNSNamesGetTheHint(t *testing.T) {
	for name, hinted := range map[string]bool{
		"pi1.local":                             true,
		"PI1.LOCAL":                             true,
		"local":                                 false,
		"dbdb-0.dbdb.default.svc.cluster.local": false,
	} {
		err := &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: name}}

		explained := ExplainMDNS(err)

		assert.Equal(t, hinted, errors.Is(explained, ErrMDNS), name)
	}
	assert.NoError(t, ExplainMDNS(nil))
}
