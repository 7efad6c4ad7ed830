package api

import "time"

// This file decides when to warn about an HTTPS certificate.

// maxExpiryNotice is the longest time before a certificate's expiry at which warnings start.
const maxExpiryNotice = 30 * 24 * time.Hour

// Certificate is the validity period of a node's HTTPS certificate, in Unix time.
type Certificate struct {
	NotBefore int64 `json:"notBefore"`
	NotAfter  int64 `json:"notAfter"`
	// CA is set if the dates belong to an issuer's certificate, because that certificate expires
	// before the node's own.
	CA bool `json:"ca,omitempty"`
}

// Warning returns a phrase such as "certificate expires at …", or "" if there is no need to act yet.
// It warns of an expiry only within the last fifth of the certificate's lifetime, because automatic
// renewal usually happens when a third is left.
func (c Certificate) Warning(now time.Time) string {
	name := "certificate"
	if c.CA {
		name = "CA certificate"
	}
	begin, end := time.Unix(c.NotBefore, 0).UTC(), time.Unix(c.NotAfter, 0).UTC()
	notice := min(maxExpiryNotice, end.Sub(begin)/5)
	switch {
	case now.After(end):
		return name + " expired at " + end.Format(time.RFC3339)
	case now.Before(begin):
		return name + " is not valid until " + begin.Format(time.RFC3339)
	case end.Sub(now) <= notice:
		return name + " expires at " + end.Format(time.RFC3339)
	}
	return ""
}
