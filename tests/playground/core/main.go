//go:build !js

// Command core runs scripts for the playground, and is built with a mutant for each puzzle. It reads
// each script as a JSON string and writes its trace, a play.Film. The static site calls it as
// WebAssembly, with or without a mutant.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"dbdb/tests/play"
)

func main() {
	camera := &play.Camera{PromisesOnly: true}
	scripts, films := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var script string
		err := scripts.Decode(&script)
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil {
			err = films.Encode(camera.Film(script))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "core:", err)
			os.Exit(1)
		}
	}
}
