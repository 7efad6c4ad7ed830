package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// macOS has bash 3.2. Its source reads nothing from a pipe, and it joins a slice of an array into one word unless IFS
// has a space. This test makes any bash fail in those two cases.
func TestLineInTheHelpSetsUpCompletionInTheBashOfMacOS(t *testing.T) {
	t.Parallel()
	line := regexp.MustCompile(`For bash.*: +(.*)`).FindStringSubmatch(shell(t, binary, "completion", "--help"))
	require.NotNil(t, line)
	const oldBash = `source() { [ -f "$1" ] && . "$1"; }
		dbdb() { [[ $IFS == *" "* ]] && command dbdb "$@"; }
	`
	const complete = `; COMP_LINE="dbdb import --ex" COMP_POINT=99; _dbdb dbdb --ex; echo "${COMPREPLY[*]}"`
	assert.Equal(t, "--exact\n", testkit.Run(t, newSingleNode(t).script(oldBash+line[1]+complete)))
}

// completers are scripts that print what their shell makes of the last word of $LINE.
var completers = map[string]string{
	"fish": `dbdb completion fish | source; complete -C $LINE | cut -f 1`,
	// Zsh completes only on a terminal. After the tab, Ctrl-A and "last" print the word instead of running the line.
	"zsh": `zmodload zsh/zpty
		zpty shell zsh -fi
		zpty -w shell 'last() { echo "WORD=$@[-1]=END"; }; bindkey -e; autoload compinit; compinit -uD'
		zpty -w shell 'source <(dbdb completion zsh); echo READY$((0))'
		zpty -r shell screen '*READY0*'
		zpty -w shell "$LINE"$'\t\C-alast '
		zpty -r shell screen '*=END*'
		zpty -d shell
		echo ${${screen##*WORD=}%=END*}`,
}

func TestZshAndFishCompleteFilesIfDbdbSuggestsNothing(t *testing.T) {
	t.Parallel()
	for name, completer := range completers {
		t.Run(name, func(t *testing.T) {
			testkit.NeedsProgram(t, name)
			s := newSingleNode(t)
			home := t.TempDir()
			testkit.WriteFile(t, filepath.Join(s.dir, "exported.jsonl"), "")
			for line, want := range map[string]string{
				"dbdb ex":                     "export",
				"dbdb import --ex":            "--exact",
				"dbdb members ":               "remove",
				"dbdb import ":                "exported.jsonl",
				"dbdb import ex":              "exported.jsonl",
				"dbdb export --to ex":         "exported.jsonl",
				"dbdb export --to=ex":         "--to=exported.jsonl",
				"dbdb status --token-file ex": "exported.jsonl",
				"dbdb lock job cat ex":        "exported.jsonl",
				"dbdb --cluster-key ":         "exported.jsonl",
			} {
				cmd := s.script(name + ` -c "$COMPLETER"`)
				cmd.Env = append(cmd.Env, "HOME="+home, "COMPLETER="+completer, "LINE="+line)
				assert.Equal(t, want, strings.TrimSpace(testkit.Run(t, cmd)), line)
			}
		})
	}
}
