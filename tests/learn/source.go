package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"dbdb/tests/mutants/mutant"
)

// source is a text of raft/rules.go. It need not compile: people save half a thought.
type source string

// isEmpty ends the last line of a function that is to be written. make build looks for it.
const isEmpty = " is empty: write it here"

func readRules() (source, error) {
	text, err := os.ReadFile(mutant.RulesFile)
	s := source(text)
	for _, e := range exercises {
		if _, to := s.body(e.rule); err == nil && to == 0 {
			err = fmt.Errorf("%s has no function %s; git checkout %[1]s restores the reference implementation", mutant.RulesFile, e.rule)
		}
	}
	return s, err
}

// body returns where the body of a rule begins and ends.
func (s source) body(rule string) (from, to int) {
	at := regexp.MustCompile(`(?ms)^func \(r \*Raft\) ` + rule + `\([^\n]*\{\n(.*?)^\}`).FindStringSubmatchIndex(string(s))
	if at == nil {
		return 0, 0
	}
	return at[2], at[3]
}

func (s source) rule(name string) string {
	from, to := s.body(name)
	return string(s[from:to])
}

func (s source) with(rule, body string) source {
	from, to := s.body(rule)
	return s[:from] + source(body) + s[to:]
}

var header = regexp.MustCompile(`(?m)^func \(r \*Raft\) \w+\((.*?)\).*\{$`)

// uniform returns rules that look the same to other packages, whatever the functions do: each begins at a
// line that does not depend on the others, and its arguments may be kept.
func (s source) uniform() source {
	text := header.ReplaceAllStringFunc(string(s), func(line string) string {
		arguments := "r"
		for parameter := range strings.SplitSeq(header.FindStringSubmatch(line)[1], ", ") {
			name, _, _ := strings.Cut(parameter, " ")
			arguments += ", " + name
		}
		return line + " keep(" + arguments + ")"
	})
	functions := strings.Split(text+"\nfunc keep(all ...any) { kept = all }\nvar kept any\n", "\nfunc ")
	for k, f := range functions {
		functions[k] += strings.Repeat("\n", max(0, 100-strings.Count(f, "\n")))
	}
	return source(strings.Join(functions, "\nfunc "))
}

func (s source) isEmpty(e exercise) bool { return strings.Contains(s.rule(e.rule), e.rule+isEmpty) }

var quote = regexp.MustCompile(`^\d\. .+?\.( |$)`)

// emptied returns the body with which the learner begins: the sentences of Figure 2 in the shipped one,
// and a line that lets it compile.
func (e exercise) emptied(shipped string) string {
	text, comment := "", ""
	for line := range strings.Lines(shipped) {
		words, isComment := strings.CutPrefix(strings.TrimSpace(line), "// ")
		if isComment {
			comment += words + " "
			continue
		}
		if sentence := quote.FindString(comment); sentence != "" {
			text += indent("\t// ", sentence) + "\n"
		}
		comment = ""
	}
	return text + indent("\t// ", "In Go: "+e.words) + fmt.Sprintf("\t%s // %s%s\n", strings.TrimSpace("return "+e.stub), e.rule, isEmpty)
}

// code returns a body without comments and without calls of trace, which tell a play what happens.
func code(body string) (text string) {
	for line := range strings.Lines(body) {
		if !regexp.MustCompile(`^\s*(//.*|r\.trace\(.*|)\n`).MatchString(line) {
			text += strings.ReplaceAll(line, "\t", "    ")
		}
	}
	return text
}

// indent breaks a text into lines of at most 100 columns. The first begins with prefix, the others as
// far to the right; those of a comment are comments.
func indent(prefix, text string) string {
	next := strings.Repeat(" ", utf8.RuneCountInString(prefix))
	if strings.HasPrefix(prefix, "\t") {
		next = prefix
	}
	all, line := "", prefix
	for k, word := range strings.Fields(text) {
		if k > 0 && utf8.RuneCountInString(strings.ReplaceAll(line, "\t", "    ")+word) >= 100 {
			all, line = all+strings.TrimRight(line, " ")+"\n", next
		}
		line += word + " "
	}
	return all + strings.TrimRight(line, " ") + "\n"
}
