package partition

import "dbdb/tests/testkit"

// Nodes that run as real processes inherit this process's environment. A user's own settings for dbdb must not reach
// them, so they are cleared before any test runs.
func init() { testkit.ClearSettings() }
