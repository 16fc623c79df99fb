package models

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"purgelab/traces/tlc"
)

var (
	reWord   = regexp.MustCompile(`\w+`)
	reImport = regexp.MustCompile(`\b(?:EXTENDS|INSTANCE)\s+\w+(?:\s*,\s*\w+)*`)
)

// HashModule hashes a module and, once each, every module that it extends or instantiates.
// Modules are looked up on the search path of dirs; the hash does not depend on where they
// are found.
func HashModule(h io.Writer, dirs []string, name string) error {
	return hashModules(h, dirs, name, verbatim)
}

// A reading is a function that controls how a TLA+ module and its imports are hashed to detect
// changes. Given a module's source, it returns the text to hash, for example without comments, and
// the text in which to look for the names of imported modules.
type reading func(text string) (hashed, imports string)

func imports(text string) string {
	code := blankComments(text)
	// The expression is slow, so it gets only the text before the first definition that follows the last import.
	last := max(0, strings.LastIndex(code, "EXTENDS"), strings.LastIndex(code, "INSTANCE"))
	rest, _, _ := strings.Cut(code[last:], "==")
	return strings.Join(reImport.FindAllString(code[:last+len(rest)], -1), " ")
}

func verbatim(text string) (string, string) { return text, imports(text) }

// hashModules writes the named TLA+ module and all that it imports to the hash h. The callback
// "read" extracts from each module's source the text to hash and the names of its imports.
func hashModules(h io.Writer, dirs []string, root string, read reading) error {
	return walkModules(dirs, root, read, func(name, text string) { fmt.Fprintf(h, "%q %q\n", name, text) })
}

// walkModules visits root and, once each, every module that it imports.
func walkModules(dirs []string, root string, read reading, visit func(name, text string)) error {
	pending, err := moduleFiles(dirs)
	if err != nil {
		return err
	}
	var add func(name string) error
	add = func(name string) error {
		path, ok := pending[name]
		if !ok {
			return nil // already visited, a standard module, or not a module name
		}
		delete(pending, name)
		raw, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text, imports := read(string(raw))
		visit(name, text)
		for _, word := range reWord.FindAllString(imports, -1) {
			if err := add(word); err != nil {
				return err
			}
		}
		return nil
	}
	return add(root)
}

// moduleFiles maps each module on the search path of dirs to its file. It lists the directories
// instead of testing whether a file name exists. On a case-insensitive file system, such a test would
// mistake the TLA+ variable "disk" for the module in Disk.tla.
func moduleFiles(dirs []string) (map[string]string, error) {
	files := map[string]string{}
	for _, dir := range tlc.SearchPath(dirs...) {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if name, ok := strings.CutSuffix(e.Name(), ".tla"); ok && files[name] == "" {
				files[name] = filepath.Join(dir, e.Name())
			}
		}
	}
	return files, nil
}

// searchPath returns the directories in which a module of the specification in dir finds its imports, and
// the name of that module.
func searchPath(dir, module string) (dirs []string, name string) {
	path := tlc.Locate(dir, module)
	return []string{filepath.Dir(path), dir}, strings.TrimSuffix(filepath.Base(path), ".tla")
}

func (m Model) hashModules(h io.Writer, dir string, read reading) error {
	dirs, root := searchPath(dir, m.Module)
	return hashModules(h, dirs, root, read)
}

// hash returns a hash of the TLC build and of every file that TLC reads for the model.
func (m *Model) hash(dir, build string) (string, error) {
	h := sha256.New()
	cfg, err := os.ReadFile(tlc.Locate(dir, m.Cfg))
	if err != nil {
		return "", fmt.Errorf("models: %w", err)
	}
	fmt.Fprintf(h, "%q %q %q %q %d %d %d\n", build, m.Module, cfg, m.Mode, m.Count, m.Steps, m.Seed)
	if err := m.hashModules(h, dir, verbatim); err != nil {
		return "", fmt.Errorf("models: %w", err)
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}
