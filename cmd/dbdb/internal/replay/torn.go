package replay

import (
	"fmt"

	"dbdb/raft/wal"
)

// DescribeTornWrite begins the warning of a command that reads a log without its torn last write. A crash tears only a
// write that was never acknowledged, but later damage to an acknowledged last write looks the same.
func DescribeTornWrite(torn *wal.Repair) string {
	return fmt.Sprintf("%s has a torn write of %d bytes at offset %d", torn.File, torn.Bytes, torn.Offset)
}
