package api

import "time"

// maxExpiryNotice is how long before its expiry a long-lived certificate causes a warning.
const maxExpiryNotice = 30 * 24 * time.Hour

// Certificate is the validity of a node's HTTPS certificate, in seconds since 1970.
type Certificate struct {
	NotBefore int64 `json:"notBefore"`
	NotAfter  int64 `json:"notAfter"`
	// CA is set if these are the dates of an issuer, which expires before the node's own certificate.
	CA bool `json:"ca,omitempty"`
}

// Warning returns a phrase such as "certificate expires at …", or "" if there is no need to act yet. It warns
// for at most the last fifth of the lifetime, because automatic renewal usually happens when a third is left.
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
