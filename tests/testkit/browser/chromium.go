package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// chromium is a running browser. It obeys commands of the Chrome DevTools Protocol, which it reads from a
// pipe, and ends when the test has ended.
type chromium struct {
	mu       sync.Mutex // guards what follows
	commands *os.File
	lastID   int
	waiting  map[int]chan<- message         // by the ID of a command
	hear     map[string]func(event message) // by session
}

// message is what the browser writes: the answer to the command with this ID, or an event.
type message struct {
	ID        int
	SessionID string
	Method    string
	Params    json.RawMessage
	Result    json.RawMessage
	Error     *struct{ Message string }
}

// shared is the browser of all tests of a package. Each test has its own profile.
var shared = sync.OnceValues(start)

// program returns the path of the browser. It prefers the headless shell, which renders pages with the same engine.
// The full browser builds a window with its toolbars for each test, and so needs nearly three times the CPU time.
func program() (string, error) {
	if path, err := exec.LookPath("chromium-headless-shell"); err == nil {
		return path, nil
	}
	return exec.LookPath("chromium")
}

// run removes the browser's files when its last process has ended, which closes the output.
const run = `"$@" 2>&1 | cat >/dev/null; rm -rf "$FILES"`

func start() (*chromium, error) {
	path, err := program()
	if err != nil {
		return nil, err
	}
	files, err := os.MkdirTemp("", "browser")
	if err != nil {
		return nil, err
	}
	in, commands, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	answers, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	// Only pages of this project are opened, and a sandbox needs rights that containers lack.
	command := exec.Command("sh", "-c", run, "sh", path, "--headless=new", "--no-sandbox", "--disable-gpu",
		"--disable-dev-shm-usage", "--remote-debugging-pipe", "--user-data-dir="+files, "about:blank")
	command.Env = append(os.Environ(), "FILES="+files)
	command.ExtraFiles = []*os.File{in, out}
	if err := errors.Join(command.Start(), in.Close(), out.Close()); err != nil {
		return nil, err
	}
	c := &chromium{commands: commands, waiting: map[int]chan<- message{}, hear: map[string]func(message){}}
	go c.read(bufio.NewReader(answers))
	return c, nil
}

// read passes on what the browser writes. Events are heard before later answers arrive.
func (c *chromium) read(from *bufio.Reader) {
	for {
		var m message
		text, err := from.ReadBytes(0)
		if err == nil {
			err = json.Unmarshal(text[:len(text)-1], &m)
		}
		c.mu.Lock()
		answer, hear := c.waiting[m.ID], c.hear[m.SessionID]
		delete(c.waiting, m.ID)
		c.mu.Unlock()
		switch {
		case err != nil:
			return // call reports that no answer comes
		case answer != nil:
			answer <- m
		case m.ID == 0 && hear != nil:
			hear(m)
		}
	}
}

// call carries out one command and returns its result.
func (c *chromium) call(session, method string, params any) (json.RawMessage, error) {
	answer := make(chan message, 1)
	if err := c.send(session, method, params, answer); err != nil {
		return nil, err
	}
	select {
	case m := <-answer:
		if m.Error != nil {
			return nil, errors.New(m.Error.Message)
		}
		return m.Result, nil
	case <-time.After(2 * time.Minute):
		return nil, errors.New("chromium does not answer")
	}
}

func (c *chromium) send(session, method string, params any, answer chan<- message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	command := map[string]any{"id": c.lastID, "method": method, "params": params}
	if session != "" {
		command["sessionId"] = session
	}
	text, err := json.Marshal(command)
	if err != nil {
		return err
	}
	c.waiting[c.lastID] = answer
	if _, err := c.commands.Write(append(text, 0)); err != nil {
		return fmt.Errorf("chromium has ended: %w", err)
	}
	return nil
}

func (c *chromium) listen(session string, hear func(event message)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hear[session] = hear
}
