package models

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// FromFile returns the model for a TLC configuration file, to be checked against the
// specification in dir, whose manifest is list.
//
// If the manifest lists the file, FromFile returns that entry. Any other configuration is expected
// to pass, and its TLA+ module is the first of these that exists:
//
//  1. the module that the caller names;
//  2. the .tla file of the same name beside the configuration;
//  3. the module of a manifest entry whose configuration has the same file name;
//  4. the module, of the manifest or beside the configuration, with the longest name that is a prefix of the file name.
func FromFile(dir string, list []Model, file, module string) (Model, error) {
	info, err := os.Stat(file)
	if err != nil {
		return Model{}, err
	}
	if info.IsDir() {
		return Model{}, fmt.Errorf("%s: is a directory", file)
	}
	cfg, err := filepath.Abs(file)
	if err != nil {
		return Model{}, err
	}
	name := strings.TrimSuffix(filepath.Base(cfg), ".cfg")
	m := Model{Name: name, Cfg: cfg, Mode: "check", Expect: ExpectPass}
	if module != "" {
		m.Module, err = findModule(dir, filepath.Dir(cfg), module)
		return m, err
	}
	for _, listed := range list {
		if other, err := os.Stat(tlc.Locate(dir, listed.Cfg)); err == nil && os.SameFile(info, other) {
			return listed, nil
		}
	}
	if sibling := filepath.Join(filepath.Dir(cfg), name+".tla"); isFile(sibling) {
		m.Module = sibling
		return m, nil
	}
	longest := 0
	for _, listed := range list {
		prefix := strings.TrimSuffix(filepath.Base(listed.Module), ".tla")
		switch {
		case filepath.Base(listed.Cfg) == filepath.Base(cfg):
			m.Module, longest = listed.Module, len(name)+1
		case strings.HasPrefix(name, prefix) && len(prefix) > longest:
			m.Module, longest = listed.Module, len(prefix)
		}
	}
	for n := len(name) - 1; n > longest; n-- {
		if sibling := filepath.Join(filepath.Dir(cfg), name[:n]+".tla"); isFile(sibling) {
			m.Module = sibling
			return m, nil
		}
	}
	if m.Module == "" {
		return m, fmt.Errorf("%s: cannot tell which module it configures: there is no %s.tla beside it, and its name does not start with that of a module; name one with --module", file, name)
	}
	if sibling := filepath.Join(filepath.Dir(cfg), filepath.Base(m.Module)); isFile(sibling) {
		m.Module = sibling
	}
	return m, nil
}

// ConfigBeside returns the configuration that has the name and the directory of a module's file. If there is none, the
// error names the models of the list, from the specification in dir, that use a module of that name.
func ConfigBeside(dir string, list []Model, file string) (string, error) {
	if _, err := os.Stat(file); err != nil {
		if i := slices.IndexFunc(list, func(m Model) bool { return m.Module == file }); i >= 0 {
			err = fmt.Errorf("%w; to check the module of the specification, name its model %s, or copy it with 'purgelab spec export DIR'", err, list[i].Name)
		}
		return "", err
	}
	cfg := strings.TrimSuffix(file, ".tla") + ".cfg"
	if isFile(cfg) {
		return cfg, nil
	}
	r, err := readRevision(dir)
	if err != nil {
		return "", err
	}
	var users []string
	importers := r.importersOf([]string{moduleName(file)})
	for _, m := range slices.SortedStableFunc(slices.Values(list), func(a, b Model) int { return lateness(a) - lateness(b) }) {
		if importers[moduleName(m.Module)] {
			users = append(users, m.Name)
		}
	}
	hint := "no model uses this module"
	if more := len(users) - maxSuggestions; more > 0 {
		users = append(users[:maxSuggestions], fmt.Sprintf("and %d more", more))
	}
	if users != nil {
		hint = "these models use the module: " + strings.Join(users, ", ")
	}
	return "", fmt.Errorf("%s: there is no %s beside it; %s", file, filepath.Base(cfg), hint)
}

// findModule resolves a module given by path or by name. A name is looked up beside the
// configuration first, and then in the specification.
func findModule(dir, beside, module string) (string, error) {
	module = strings.TrimSuffix(module, ".tla") + ".tla"
	for _, path := range []string{module, filepath.Join(beside, module), tlc.Locate(dir, module), filepath.Join(dir, "matrix", module)} {
		if isFile(path) {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("module %s: no such file in the working directory, beside the configuration or in the specification", module)
}

// Enclosing returns the specification directory that contains file, directly or in one
// of its subdirectories.
func Enclosing(file string) (dir string, ok bool) {
	for _, dir := range []string{filepath.Dir(file), filepath.Join(filepath.Dir(file), "..")} {
		if isSpec(dir) {
			return dir, true
		}
	}
	return "", false
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}
