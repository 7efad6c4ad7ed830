package filming

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"dbdb/tests/sim/play"
)

// This file limits what a Camera records. Each step holds all logs, clients and messages, so a film grows with the
// square of its script, and a thousand writes would take gigabytes.

const (
	maxFilmBytes = 64 << 20 // as JSON; a hundred writes on five servers take 5 MB
	maxTicks     = 20_000   // in all commands; a run in the web UI ends after 12,000
	maxInFlight  = 5_000
)

// checkTicks fails if a script lets too much time pass. One such command could exhaust the memory by itself.
func checkTicks(scenes []play.Scene) error {
	total := 0
	for _, scene := range scenes {
		name := commandName(scene.Command)
		if name != "run" && name != "tick" {
			continue
		}
		words := strings.Fields(scene.Command)
		ticks, _ := strconv.Atoi(words[len(words)-1])
		if ticks > 0 && ticks <= play.MaxNumber { // The command itself rejects any other word.
			total += ticks
		}
	}
	if total > maxTicks {
		return fmt.Errorf("the script lets %d ticks pass, and the limit is %d", total, maxTicks)
	}
	return nil
}

// checkInFlight fails if too many messages have piled up.
func (c *Camera) checkInFlight() error {
	if c.player.Stage != nil && len(c.player.Stage.InFlight()) > maxInFlight {
		return fmt.Errorf("the script has more than %d messages in flight: deliver or drop them earlier", maxInFlight)
	}
	return nil
}

// record stores the step with index k, which is a new step or a prolonged last one. It fails if the film is then
// too large.
func (c *Camera) record(k int, step Step) error {
	if k < len(c.steps) {
		c.filmBytes -= c.steps[k].bytes
	}
	encoded, _ := json.Marshal(step) // A Step contains no value that JSON cannot encode.
	step.bytes = len(encoded)
	c.filmBytes += step.bytes
	c.steps = append(c.steps[:k], step)
	if c.filmBytes > maxFilmBytes {
		return fmt.Errorf("the script's film exceeds the limit of %d MiB at command %d: shorten the script", maxFilmBytes>>20, k+1)
	}
	return nil
}
