package api

import (
	"fmt"
	"strings"
)

// This file describes and formats the store's size and quota.

// Storage compares the size of a node's store with the cluster's quota, in bytes.
type Storage struct {
	Size int64 `json:"size"` // the estimated memory of keys and values, including overhead
	// Quota is the smallest quota of any voter, or 0 if no voter has a quota. LimitedBy names that voter.
	Quota     int64  `json:"quota,omitempty"`
	LimitedBy string `json:"limitedBy,omitempty"`
	// Warning is set if Size is at least 80% of Quota.
	Warning bool `json:"warning,omitempty"`
}

// Percent returns the percentage of the quota that is in use, or 0 if there is no quota.
func (s Storage) Percent() int64 {
	if s.Quota == 0 {
		return 0
	}
	return 100 * s.Size / s.Quota
}

func (s Storage) String() string {
	if s.Quota == 0 {
		return FormatBytes(s.Size) + ", no quota"
	}
	return fmt.Sprintf("%s, %d%% of %s's quota of %s", FormatBytes(s.Size), s.Percent(), s.LimitedBy, FormatBytes(s.Quota))
}

// FormatBytes formats a size with a binary unit, such as "1.5 MiB".
func FormatBytes(bytes int64) string {
	n := float64(bytes)
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for n >= 1024 && len(units) > 1 {
		n /= 1024
		units = units[1:]
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + units[0]
}
