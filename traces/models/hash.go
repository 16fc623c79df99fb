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

var words = regexp.MustCompile(`\w+`)

// HashModule hashes a module and, once each, every module that its text mentions, which
// includes those that it extends or instantiates. Modules are looked up on the search
// path of dirs; the hash does not depend on where they are found.
func HashModule(h io.Writer, dirs []string, name string) error {
	return newModuleHasher(h, dirs, verbatim).add(name)
}

func verbatim(text string) string { return text }

// moduleHasher writes the text of modules to a hash, after passing it through filter.
type moduleHasher struct {
	h      io.Writer
	dirs   []string
	filter func(string) string
	seen   map[string]bool
}

func newModuleHasher(h io.Writer, dirs []string, filter func(string) string) moduleHasher {
	return moduleHasher{h, tlc.SearchPath(dirs...), filter, map[string]bool{}}
}

// add ignores a name without a file: it is a standard module, or just a word.
func (m moduleHasher) add(name string) error {
	if m.seen[name] {
		return nil
	}
	m.seen[name] = true
	for _, dir := range m.dirs {
		raw, err := os.ReadFile(filepath.Join(dir, name+".tla"))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		text := m.filter(string(raw))
		fmt.Fprintf(m.h, "%q %q\n", name, text)
		for _, word := range words.FindAllString(text, -1) {
			if err := m.add(word); err != nil {
				return err
			}
		}
		return nil
	}
	return nil
}

func (m Model) hashModules(h io.Writer, dir string, filter func(string) string) error {
	path := tlc.Locate(dir, m.Module)
	return newModuleHasher(h, []string{filepath.Dir(path), dir}, filter).add(strings.TrimSuffix(filepath.Base(path), ".tla"))
}

// hash covers everything that TLC reads for a model, and the TLC build.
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
