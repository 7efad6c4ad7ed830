package main

import "os/exec"

// browserCommand returns the command that opens url in the default browser.
func browserCommand(url string) *exec.Cmd { return exec.Command("explorer", url) }
