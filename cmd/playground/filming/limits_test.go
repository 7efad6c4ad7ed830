package filming

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestScriptBeyondALimitIsRefused(t *testing.T) {
	for script, want := range map[string]string{
		"cluster 3\nrun 15000\ntick n1 15000":          "lets 30000 ticks pass, and the limit is 20000",
		"cluster 3\ntimeout n1\nsettle\ntick n1 15000": "more than 5000 messages in flight",
	} {
		film := filmOf(script)

		assert.Contains(t, film.Refusal, want)
		assert.Empty(t, film.Steps)
	}
}

func TestFilmBeyondItsSizeIsRefusedAndTheCameraStillWorks(t *testing.T) {
	const start = "cluster 3\ntimeout n1\nsettle\n"
	var camera Camera
	defer camera.Close()
	camera.Film(start)
	camera.filmBytes = maxFilmBytes - 10_000 // Recording that much would take seconds.

	refused := camera.Film(start + strings.Repeat("set n1 x=1\nsettle\n", 10))
	next := camera.Film(start)

	assert.Contains(t, refused.Refusal, "exceeds the limit of 64 MiB")
	assert.Len(t, next.Steps, 3)
}
