package guards

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// A workspace is a scratch directory for mutation testing, which alters the TLA+ specification to
// see whether a test fails. It holds a copy of the files that the tests read:
//
//	spec/                          the specification
//	model/, traces/replay/, …      the working directories of the Go tests
type workspace struct {
	dir, root string // the workspace's directory and the project's root
	tool      tlc.Tool
	tests     *programs
}

// packages lists the Go packages whose tests run against a mutated copy of the specification.
var packages = []string{"model", filepath.Join("traces", "replay"), filepath.Join("linearizability", "run", "scenario")}

func (w *workspace) in(parts ...string) string {
	return filepath.Join(append([]string{w.dir}, parts...)...)
}

// newWorkspace creates, in dir, a copy of the specification that can be mutated.
func newWorkspace(root, dir string, tool tlc.Tool, tests *programs) (*workspace, error) {
	w := &workspace{dir: dir, root: root, tool: tool, tests: tests}
	for _, d := range packages {
		if err := os.MkdirAll(w.in(d), 0o777); err != nil {
			return nil, err
		}
	}
	for _, d := range []string{filepath.Join("traces", "testdata"), filepath.Join("traces", "replay", "testdata"), filepath.Join("linearizability", "run", "scenario", "files"), models.ToolFolder("")} {
		if err := os.Symlink(filepath.Join(root, d), w.in(d)); err != nil {
			return nil, err
		}
	}
	return w, os.CopyFS(w.in("spec"), os.DirFS(filepath.Join(root, "spec")))
}

// put writes the text of a TLA+ module to the workspace's copy of the specification.
func (w *workspace) put(path, text string) error {
	return os.WriteFile(w.in(path), []byte(text), 0o666)
}

// modulesOf returns the text and path of each TLA+ module in the checkout at root, by module name.
func modulesOf(root string) (texts, paths map[string]string, err error) {
	texts, paths = map[string]string{}, map[string]string{}
	for _, pattern := range []string{"spec/*.tla", "spec/*/*.tla"} {
		files, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil {
			return nil, nil, err
		}
		for _, f := range files {
			text, err := os.ReadFile(filepath.Join(root, f))
			if err != nil {
				return nil, nil, err
			}
			name := strings.TrimSuffix(filepath.Base(f), ".tla")
			texts[name], paths[name] = string(text), filepath.FromSlash(f)
		}
	}
	return texts, paths, nil
}
