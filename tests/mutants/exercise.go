package main

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/mutants/mutant"
)

// place is where the mutant's script stands, such as 01-election/02-…, or else its code.
func place(m mutant.Mutant) string {
	scripts, _ := filepath.Glob("tests/scripts/*/*-" + m.Script + ".txt")
	if m.Script == "" || len(scripts) == 0 {
		return m.Files[0]
	}
	return strings.TrimPrefix(scripts[0], "tests/scripts/")
}

// inOrder sorts the exercises as the scripts are sorted: those of the paper come first.
func inOrder(mutants []mutant.Mutant) []mutant.Mutant {
	return slices.SortedFunc(slices.Values(mutants), func(a, b mutant.Mutant) int {
		return cmp.Or(strings.Compare(filepath.Dir(place(a)), filepath.Dir(place(b))), strings.Compare(place(a), place(b)), strings.Compare(a.Name, b.Name))
	})
}

// list numbers the exercises. A name would give the rule away.
func list(mutants []mutant.Mutant) {
	fmt.Println("Each exercise is a mutant: dbdb with one broken rule. Which one? For example: make mutant M=1")
	chapter := ""
	for k, m := range inOrder(mutants) {
		if now := filepath.Dir(place(m)); now != chapter {
			chapter = now
			fmt.Printf("\n%s\n", strings.TrimLeft(chapter, "0123456789-"))
		}
		fmt.Printf("%4d  %s\n", k+1, m.Symptom())
	}
}

// draw plays the script of a mutant. It also returns whether a check failed.
func draw(m mutant.Mutant) (diagram string, failed bool, err error) {
	overlay, err := m.Overlay()
	if err != nil {
		return "", false, err
	}
	defer os.RemoveAll(overlay)
	output, failed, err := goTest(overlay, append(playScript(m), "-lanes", "-v")...)
	_, diagram, _ = strings.Cut(output, m.Script+"\n") // the name of the test
	diagram, _, _ = strings.Cut(diagram, "\n    scripts_test.go")
	diagram, _, _ = strings.Cut(diagram, "\n--- ")
	return diagram, failed, err
}

// show plays the script that needs the broken rule, and then gives the answer.
func show(m mutant.Mutant) error {
	if m.Script != "" {
		fmt.Println("Compiling dbdb with the broken rule. This takes up to a minute …")
		diagram, failed, err := draw(m)
		if err != nil {
			return err
		}
		fmt.Println(diagram)
		if !failed {
			fmt.Println("No check fails here. What should have happened?")
		}
	}
	fmt.Printf("%s\n\nWhich rule is broken, and where? Enter shows the answer. ", m.Symptom())
	if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err != nil {
		fmt.Println()
	}
	fmt.Printf("\n%s\nTo debug it: git apply tests/mutants/%s.patch; git apply -R undoes it.\n", m.Patch, m.Name)
	if path := puzzle(m); path != "" {
		play, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		last := len(regexp.MustCompile(`(?m)^[^#]`).FindAll(play, -1)) - 1
		number, _, _ := strings.Cut(filepath.Base(path), "-")
		fmt.Printf("The step before the violation: go run ./tests/playground -open '#solution/%s/%d'\n", number, last-1)
	}
	if m.Script != "" {
		fmt.Printf("The correct behavior: go test %s -v\n", strings.Join(append(playScript(m), "-lanes"), " "))
	}
	return nil
}
