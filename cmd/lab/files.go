package lab

// This file simulates one directory on a disk that can lose power.

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
)

// StatePath is the file in which a server keeps its state.
const StatePath = "state.mini"

const durableRule = "A saved state survives a power loss (Figure 2, State)"

type file struct{ data, durableData []byte }

// Persist saves a state in the parts without files.
func (p *Process) Persist(state State) {
	p.diskStep(func() { p.w.onSave(p.node, state) })
}

// diskStep takes no virtual time, because the server holds its mutex. But other goroutines get a turn.
func (p *Process) diskStep(step func()) {
	runtime.Gosched()
	p.observe(func() {
		step()
		p.stepsUntilCrash--
		if p.stepsUntilCrash == 0 {
			p.w.crash(p.node)
		}
	})
}

// Read returns a file's content, whether it is durable or not.
func (p *Process) Read(path string) (data []byte, err error) {
	err = os.ErrNotExist
	p.observe(func() {
		if f := p.files[filepath.Clean(path)]; f != nil {
			data, err = slices.Clone(f.data), nil
		}
	})
	return data, err
}

// Write empties a file at once, but its new content is not durable yet.
func (p *Process) Write(path string, data []byte) error {
	path = filepath.Clean(path)
	p.diskStep(func() {
		if p.files[path] == nil {
			p.files[path] = &file{}
		}
		*p.files[path] = file{data: slices.Clone(data)}
		p.checkStateIsWhole()
	})
	return nil
}

// Rename is durable once the directory is synced, and perhaps earlier.
func (p *Process) Rename(oldPath, newPath string) error {
	p.diskStep(func() {
		f := p.existingFile(oldPath)
		delete(p.files, filepath.Clean(oldPath))
		p.files[filepath.Clean(newPath)] = f
		p.checkStateIsWhole()
	})
	return nil
}

// Sync makes a file's content durable, or the list of files if the path is ".".
func (p *Process) Sync(path string) error {
	p.diskStep(func() {
		if path != "" && filepath.Clean(path) == "." {
			p.w.syncDirectory(p.node)
			return
		}
		f := p.existingFile(path)
		f.durableData = f.data
	})
	return nil
}

// CheckLoaded fails the seed if the server could not load its file.
func (p *Process) CheckLoaded(err error) {
	if err != nil {
		p.observe(func() { p.w.fail(p.node, durableRule, "%v cannot start: %v", p, err) })
	}
}

// checkFirstSave runs when a server has started. In the parts with files, disk.write has then saved its first state.
func (p *Process) checkFirstSave() {
	if p.HasFiles && p.files[StatePath] == nil {
		p.w.fail(p.node, durableRule, "disk.write has returned on %v, but the simulated disk has no file at d.path. "+
			"Does disk.write use d.files, and not package os? Does it rename its new file?", p)
	}
	if p.HasFiles && p.durableFiles[StatePath] == nil {
		p.w.fail(p.node, durableRule, "disk.write has returned on %v, but has not synced the directory since its rename.", p)
	}
}

func (p *Process) existingFile(path string) *file {
	f := p.files[filepath.Clean(path)]
	if f == nil {
		p.w.fail(p.node, durableRule, "%v uses the file %q, which does not exist. Is the path wrong, or do two saves overlap?", p, path)
	}
	return f
}

func (p *Process) checkStateIsWhole() {
	f := p.files[StatePath]
	if f == nil && p.durableFiles[StatePath] != nil {
		p.w.fail(p.node, durableRule, "%v has moved %s away, so a power loss would now leave no state.", p, StatePath)
	}
	if f != nil && f.durableData == nil {
		p.w.fail(p.node, durableRule, "the content of %v's %s is not synced yet, so a power loss would now leave an empty file. "+
			"disk.write must write another file, sync it, and only then rename it.", p, StatePath)
	}
}

func (w *world) syncDirectory(n *node) {
	isUnchanged := n.files[StatePath] == n.durableFiles[StatePath]
	n.durableFiles = maps.Clone(n.files)
	if isUnchanged {
		return
	}
	_, afterFirstLine, _ := bytes.Cut(n.files[StatePath].durableData, []byte("\n"))
	var content struct{ State State }
	err := json.Unmarshal(afterFirstLine, &content)
	if err != nil {
		w.fail(n, durableRule, "%v's %s does not have the content that disk.write was given: %v", n, StatePath, err)
	}
	w.onSave(n, content.State)
}

// losePower drops the content that was not synced. A rename that was not synced may or may not survive.
func (w *world) losePower(n *node, random *rand.Rand) {
	if chance(random, 0.5) {
		w.syncDirectory(n)
	}
	clear(n.files)
	for path, f := range n.durableFiles {
		f.data = f.durableData
		n.files[path] = f
	}
}
