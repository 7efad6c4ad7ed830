package e2e

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	inlineRecipe = regexp.MustCompile("`((?:dbdb|curl|docker-compose|kubectl) [^`\n]* [|>] [^`\n]*)`")
	// pipelineAtPrompt matches a command whose exit code may not be that of dbdb. A quotation can span lines.
	pipelineAtPrompt = regexp.MustCompile(`(?m)^ *\$ ([^'\n]* (?:\||&&) (?:[^'\n]|'[^']*')*)$`)
	sendsRequest     = regexp.MustCompile(`curl .*localhost:|dbdb (get|set|del|txn|lock|list|watch|export|import|status|members|transfer|finalize|health)\b`)
	// These recipes run until they are stopped. The registration script has its own tests.
	runsForever = regexp.MustCompile(`exec \./server|status --watch|make playground`)

	pathToDbdb  = regexp.MustCompile(`(\./bin/|docker-compose exec .*? /|kubectl exec .*? -- )dbdb`)
	nodeAddress = regexp.MustCompile(`\w+:822\d`)
)

// stubs replace the tools that would change the machine. They succeed, so only a request can fail a recipe.
const stubs = `for tool in docker docker-compose kubectl kill sudo set_aside; do eval "$tool() { :; }"; done; `

// shellRecipes returns the manual's scripts that send a request to a node, and then end.
func shellRecipes(t *testing.T) (recipes []string) {
	for _, pattern := range []string{"README.md", "cmd/dbdb/[^.]*.md", "cmd/dbdb/docs/[^.]*.md", "httpapi/[^.]*.md"} {
		pages, err := filepath.Glob("../../" + pattern)
		require.NoError(t, err)
		for _, page := range pages {
			text := testkit.ReadFile(t, page)
			for _, kind := range []*regexp.Regexp{shellBlock, inlineRecipe, pipelineAtPrompt} {
				for _, match := range kind.FindAllStringSubmatch(text, -1) {
					online := strings.ReplaceAll(match[1], "dbdb export --data-dir", "") // That export reads only files.
					if sendsRequest.MatchString(online) && !runsForever.MatchString(match[1]) {
						recipes = append(recipes, withoutOutput(match[1]))
					}
				}
			}
		}
	}
	return recipes
}

// withoutOutput returns the commands of a block that has prompts. Any other block is a script already.
func withoutOutput(block string) string {
	var script strings.Builder
	for _, c := range commandsIn(block, "") {
		script.WriteString(c.line + "\n")
	}
	return cmp.Or(script.String(), block)
}

// The recipes run without set -e and pipefail, as in a reader's shell.
func TestShellRecipesFailAgainstADeadNode(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "curl")
	testkit.NeedsProgram(t, "jq")
	recipes := shellRecipes(t)
	require.Greater(t, len(recipes), 15)
	for _, recipe := range recipes {
		dead := newSingleNode(t)
		const backup = `{"key":"x","value":"1"}`
		backupPath := filepath.Join(dead.dir, "all.jsonl")
		testkit.WriteFile(t, backupPath, backup)
		testkit.WriteFile(t, filepath.Join(dead.dir, "config.yaml"), "mode: fast\n")
		for _, job := range []string{"backup.sh", "reindex.sh", "server"} {
			dead.writeScript(job, "#!/bin/sh\necho the job ran\n")
		}
		recipe = pathToDbdb.ReplaceAllString(recipe, "dbdb")
		recipe = nodeAddress.ReplaceAllString(recipe, dead.address())

		cmd := dead.script(stubs + recipe)
		out, _ := cmd.CombinedOutput()
		// A refused connection is exit code 1 for dbdb, 7 for curl, and 203 for dbdb lock.
		assert.Contains(t, []int{1, 7, 203}, cmd.ProcessState.ExitCode(), "%s\n%s", recipe, out)
		assert.NotRegexp(t, "the job ran|usage:|command not found", string(out), recipe)
		assert.Equal(t, backup, testkit.ReadFile(t, backupPath), recipe)
		newBackups, _ := filepath.Glob(filepath.Join(dead.dir, "all-*.jsonl"))
		assert.Empty(t, newBackups, recipe)
	}
}

// By itself, curl -f takes a redirect for success.
func TestBackupWithCurlFailsAtASignInRedirect(t *testing.T) {
	t.Parallel()
	testkit.NeedsProgram(t, "curl")
	proxy := httptest.NewServer(http.RedirectHandler("/sign-in", http.StatusFound))
	defer proxy.Close()
	recipe := regexp.MustCompile("`(curl [^`]*\\.jsonl)`").FindStringSubmatch(testkit.ReadFile(t, backupPage))
	require.NotNil(t, recipe, "%s has no curl that writes a backup", backupPage)
	cmd := exec.Command("bash", "-c", nodeAddress.ReplaceAllString(recipe[1], proxy.Listener.Addr().String()))
	cmd.Dir = t.TempDir()

	out, err := cmd.CombinedOutput()

	assert.Error(t, err)
	assert.Contains(t, string(out), "redirects")
	backups, _ := filepath.Glob(filepath.Join(cmd.Dir, "*.jsonl"))
	assert.Empty(t, backups)
}

// moveKey runs the recipe that moves user/1 to user/2 after the setup. It returns the recipe's exit code, and all keys
// without their indexes.
func moveKey(t *testing.T, s *server, setup string) (code int, keys string) {
	testkit.NeedsProgram(t, "jq")
	testkit.Run(t, s.script("dbdb del --prefix user/ && "+setup))
	move := s.script(scripts(t, recipesPage, "Change several keys together")[0])
	_ = move.Run()
	return move.ProcessState.ExitCode(), testkit.Run(t, s.script("dbdb list | jq -jc 'del(.index)'"))
}

func TestMoveRecipeKeepsTheValueAndTheTTL(t *testing.T) {
	t.Parallel()
	s := startSingleNode(t)
	for setup, want := range map[string]string{
		`dbdb set user/1 Ada`:                      `{"key":"user/2","value":"Ada"}`,
		`dbdb set user/1 ""`:                       `{"key":"user/2","value":""}`,
		`printf '\377' | dbdb set user/1 --ttl 1h`: `{"key":"user/2","base64":"/w==","ttl":3600}`,
	} {
		code, keys := moveKey(t, s, setup)

		assert.Zero(t, code, setup)
		assert.Equal(t, want, keys, setup)
	}
}

func TestMoveRecipeCreatesNothingFromAMissingKey(t *testing.T) {
	t.Parallel()

	code, keys := moveKey(t, startSingleNode(t), "true")

	assert.Equal(t, 3, code)
	assert.Empty(t, keys)
}

func TestMoveRecipeOverwritesNoKey(t *testing.T) {
	t.Parallel()

	code, keys := moveKey(t, startSingleNode(t), "dbdb set user/1 Ada && dbdb set user/2 Grace")

	assert.Equal(t, 5, code)
	assert.Equal(t, `{"key":"user/1","value":"Ada"}{"key":"user/2","value":"Grace"}`, keys)
}
