package cli

import (
	"fmt"
	"strings"
)

// This file keeps the exported names of earlier releases working. New code should not use them.

// Excerpt returns the start of an argument's first line.
func Excerpt(arg string) string {
	firstLine, _, _ := strings.Cut(arg, "\n")
	start := fmt.Sprintf("%.32s", firstLine)
	if start != arg {
		return start + "…"
	}
	return arg
}
