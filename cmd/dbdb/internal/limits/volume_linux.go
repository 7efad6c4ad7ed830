package limits

import "syscall"

// freeBytes returns the volume's available space. Linux counts blocks in units of Frsize. Bsize is the
// preferred size of a transfer, which can be far larger.
func freeBytes(volume syscall.Statfs_t) int64 { return int64(volume.Bavail) * int64(volume.Frsize) }
