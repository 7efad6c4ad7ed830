package filming

import "strings"

// This file has the helpers that several tests of this package share. To keep their tables short, the tests may
// write a script on one line, with "; " between the commands.

// filmOf records a script with a new Camera.
func filmOf(script string) *Film {
	var camera Camera
	defer camera.Close()
	return camera.Film(strings.ReplaceAll(script, "; ", "\n"))
}

// lastStep runs a script, and returns the state after its last command.
func lastStep(script string) Step { return last(filmOf(script).Steps) }

func last[T any](list []T) T { return list[len(list)-1] }
