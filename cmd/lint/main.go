// Command lint checks the rules of ARCHITECTURE.md: allowed imports, determinism, outputs, conditions,
// the names of actions, the top-level entries, the links of the manual, and the length and contents of files.
//
//	go run ./cmd/lint            # lint the module of the working directory
//
// It prints each finding as file:line: rule: message, and exits with 1 if there are any.
// For each rule, testdata has a module that breaks it.
//
// Packages are loaded with `go list -export`, and type-checked one by one
// against the compiler's export data: no module beyond the standard library
// is needed, and a run takes about two seconds.
package main

import (
	"fmt"
	"os"
	"sort"
)

// finding is one violation of a lint rule, with its location.
type finding struct {
	File string // relative to the root of the module
	Line int    // 0 if the finding concerns the whole file
	Rule string
	Text string
}

func (f finding) String() string {
	if f.Line == 0 {
		return fmt.Sprintf("%s: %s: %s", f.File, f.Rule, f.Text)
	}
	return fmt.Sprintf("%s:%d: %s: %s", f.File, f.Line, f.Rule, f.Text)
}

func main() {
	findings, err := lint(".")
	if err != nil {
		fmt.Fprintln(os.Stderr, "lint:", err)
		os.Exit(3)
	}
	for _, f := range findings {
		fmt.Println(f)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// lint runs every rule on the module at root.
func lint(root string) ([]finding, error) {
	files, err := listFiles(root)
	if err != nil {
		return nil, err
	}
	found, err := checkTree(root, files)
	if err != nil {
		return nil, err
	}
	m, err := load(root)
	if err != nil {
		return nil, err
	}
	for _, p := range m.packages {
		found = append(found, checkArrows(m, p)...)
		found = append(found, checkSeed(m, p)...)
		for _, check := range []func(*module, *listed) ([]finding, error){checkSuites, checkSelfCheckImports, checkOutputs, checkConditions, checkActions, checkPackage} {
			more, err := check(m, p)
			if err != nil {
				return nil, err
			}
			found = append(found, more...)
		}
	}
	sort.Slice(found, func(i, j int) bool {
		a, b := found[i], found[j]
		if a.File != b.File {
			return a.File < b.File
		}
		if a.Line != b.Line {
			return a.Line < b.Line
		}
		return a.Text < b.Text
	})
	return found, nil
}
