package server

// backlogLimit is how many bytes of entries may wait for a quorum, or for the leader's own disk, in this much
// memory. While the WAL writes these entries, they are in memory twice.
func backlogLimit(memory int64) int {
	return int(min(max(memory/8, 16<<20), 64<<20))
}
