package scenario

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"purgelab/internal/spelling"
	"purgelab/internal/textfile"
)

// maxFileMiB limits the size of a scenario file.
const maxFileMiB = 1

//go:embed files/*.txt
var embedded embed.FS

// Own returns the built-in scenarios, sorted by file name.
func Own() ([]*Scenario, error) {
	names, err := fs.Glob(embedded, "files/*.txt")
	if err != nil {
		return nil, err
	}
	var out []*Scenario
	for _, name := range names {
		text, err := embedded.ReadFile(name)
		if err != nil {
			return nil, err
		}
		s, err := Parse(strings.TrimPrefix(name, "files/"), string(text))
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// Find returns the built-in scenario of that name, or else parses the file of that name.
func Find(name string) (*Scenario, error) {
	own, err := Own()
	if err != nil {
		return nil, err
	}
	for _, s := range own {
		if s.Name == name {
			return s, nil
		}
	}
	text, err := textfile.ReadFile(name, maxFileMiB)
	if os.IsNotExist(err) && !strings.ContainsAny(name, "./") {
		var names []string
		for _, s := range own {
			names = append(names, s.Name)
		}
		return nil, fmt.Errorf("unknown scenario %q%s: give a file or a built-in name; 'purgelab scenario' runs and lists all of those", name, spelling.Hint(name, names))
	}
	if err != nil {
		return nil, err
	}
	return Parse(name, string(text))
}
