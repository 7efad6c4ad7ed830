package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The commands of the client's page make a program of another module, with the packages of a git repository.
// Then it counts on three servers, also when one of them is killed.
func TestHistoricPackagesWorkInOtherModules(t *testing.T) {
	main := readFile(t, "../study/counter/main.go")
	app := buildOutside(t, map[string]string{"main.go": main})
	ports := freePorts(6)
	args := []string{"", fmt.Sprintf("%d/%d", ports[0], ports[3]), fmt.Sprintf("%d/%d", ports[1], ports[4]), fmt.Sprintf("%d/%d", ports[2], ports[5])}
	var servers [3]*exec.Cmd
	start := func(k int) {
		args[0] = fmt.Sprint(k + 1)
		servers[k] = exec.Command(filepath.Join(app, "counter"), args...)
		servers[k].Dir = app
		require.NoError(t, servers[k].Start())
	}
	kill := func(k int) {
		_ = servers[k].Process.Kill()
		_ = servers[k].Wait()
	}
	ask := func(method string, k int, path string) (status int, answer string) {
		status, answer, _ = fetch(method, fmt.Sprintf("http://localhost:%d%s", ports[3+k], path), "") // a server that is down has status 0
		return status, strings.TrimSpace(answer)
	}
	for k := range servers {
		start(k)
		defer func() { kill(k) }()
	}
	added, unknown := 0, 0
	for range 6 {
		leader := 0
		testkit.Eventually(t, "a leader adds", func() bool {
			leader = (leader + 1) % 3
			status, _ := ask("POST", leader, "/add")
			if status == http.StatusInternalServerError {
				unknown++
			}
			return status == http.StatusOK
		})
		added++
		kill(leader)
		start(leader)
		testkit.Eventually(t, "all have counted", func() bool {
			_, a := ask("GET", 0, "/")
			_, b := ask("GET", 1, "/")
			_, c := ask("GET", 2, "/")
			sum, err := strconv.Atoi(a)
			return err == nil && added <= sum && sum <= added+unknown && a == b && b == c
		})
	}
}

// The client's examples become one program of another module.
func TestHistoricClientWorksInOtherModules(t *testing.T) {
	examples, err := filepath.Glob("../../httpapi/client/example*_test.go")
	require.NoError(t, err)
	files, calls, want := map[string]string{}, "", ""
	for k, path := range examples {
		text := readFile(t, path)
		files[fmt.Sprintf("example%d.go", k)] = strings.Replace(text, "package client_test", "package main", 1)
		calls += regexp.MustCompile(`Example\w*\(\)`).FindString(text) + "; "
		_, output, _ := strings.Cut(text, "// Output:")
		want += strings.TrimSpace(strings.NewReplacer("\t// ", "", "\n}", "").Replace(output)) + "\n"
	}
	files["main.go"] = "package main\nfunc main() { " + calls + "}"
	app := buildOutside(t, files)
	program := exec.Command(filepath.Join(app, "counter"))
	program.Env = append(program.Environ(), "DBDB_HTTP="+startSingleNode(t).address())
	out, err := program.Output()
	require.NoError(t, err)
	assert.Equal(t, want, string(out))
	modules := readFile(t, filepath.Join(app, "go.mod"))
	assert.NotContains(t, modules, "indirect", "the client pulls in other modules")
}

// buildOutside builds the files as app/counter, with the commands of the client's page and a git URL for HEAD.
func buildOutside(t *testing.T, files map[string]string) (app string) {
	requireCommit(t, "HEAD")
	dir := t.TempDir()
	shell(t, "git", "clone", "-q", "--bare", "../..", filepath.Join(dir, "x/dbdb.git"))
	app = filepath.Join(dir, "counter")
	require.NoError(t, os.Mkdir(app, 0o700))
	for name, text := range files {
		testkit.WriteFile(t, filepath.Join(app, name), text)
	}

	commands := "go mod init " + excerpt(t, "../../httpapi/client/README.md", "```bash\ngo mod init ", "```") + "go build -o counter"
	branch := shell(t, "git", "rev-parse", "--abbrev-ref", "HEAD")
	if strings.TrimSpace(branch) != "main" {
		shell(t, "git", "-C", filepath.Join(dir, "x/dbdb.git"), "branch", "-f", "main", "HEAD")
	}
	build := exec.Command("bash", "-ec", commands)
	build.Dir = app
	build.Env = append(os.Environ(), "GOPRIVATE=git.example.com", "GIT_CONFIG_COUNT=1",
		"GOFLAGS=-modcacherw -trimpath", "CGO_ENABLED=0", // share the build cache with buildBinary
		"GIT_CONFIG_KEY_0=url."+dir+"/.insteadOf", "GIT_CONFIG_VALUE_0=https://git.example.com/")
	mustRun(t, build)
	return app
}
