//go:build !linux

package cli

// AwaitSignalHandlers does nothing here, because only on Linux can Go wait for all its threads.
func AwaitSignalHandlers() {}
