//go:build !linux

package cli

// awaitHandlers does nothing here, because only on Linux can Go wait for all its threads.
func awaitHandlers() {}
