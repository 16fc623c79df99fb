package main

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"purgelab/spec"
)

// TLC prints the names of the specification's properties, and the manual lists only those that the simulator shares.

// shownDefinitions limits the modules whose definition of one name is printed.
const shownDefinitions = 3

// operatorName matches the words that can name a property of the specification.
var operatorName = regexp.MustCompile(`^[A-Z]\w*$`)

// specDefinitions returns each definition of a name in the built-in modules, with the comment above it and its file.
// Those with a comment come first.
func specDefinitions(name string) ([]string, error) {
	if !operatorName.MatchString(name) {
		return nil, nil
	}
	const comment, indented = `(?:\(\*.*\n(?: .*\n)*)?`, `(?: .*\n)*`
	definition := regexp.MustCompile(`(?m)^` + comment + name + `(?:\(.*?\))? *==.*\n` + indented)
	var commented, bare []string
	err := fs.WalkDir(spec.Files, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".tla") {
			return err
		}
		module, err := fs.ReadFile(spec.Files, file)
		text := string(definition.Find(module))
		located := fmt.Sprintf("%s\n(spec/%s)\n", text, file)
		if strings.HasPrefix(text, "(*") {
			commented = append(commented, located)
		} else if text != "" {
			bare = append(bare, located)
		}
		return err
	})
	all := slices.Concat(commented, bare)
	if more := len(all) - shownDefinitions; more > 0 {
		all = append(all[:shownDefinitions], fmt.Sprintf("%s is also defined in %s.\n", name, plural(more, "other module")))
	}
	return all, err
}
