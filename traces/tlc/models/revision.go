package models

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// A revision is one copy of the specification, read for comparison with another.
type revision struct {
	dir     string
	models  []Model
	modules map[string]string      // the text of each module, by name
	configs map[string]config.File // by path
	imports map[string][]string    // the words of each module's EXTENDS and INSTANCE clauses
	traces  map[string]string      // the text of each file in tlc.TraceDir, by name
	outline *sany.Outline          // set by parse
	broken  map[string]string      // set by parse: the first error of each module that it has left out

	tokens map[string][]token // of the modules that expression has read
}

func newRevision(dir string, list []Model) *revision {
	return &revision{
		dir: dir, models: list, modules: map[string]string{}, configs: map[string]config.File{}, imports: map[string][]string{},
		traces: map[string]string{}, tokens: map[string][]token{},
	}
}

func readRevision(dir string) (*revision, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	list, err := Load(dir)
	if err != nil {
		return nil, err
	}
	r := newRevision(dir, list)
	paths := map[string]bool{}
	for _, m := range list {
		paths[tlc.Locate(dir, m.Module)], paths[tlc.Locate(dir, m.Cfg)] = true, true
	}
	// Editors keep their locks and backups in hidden files.
	for _, pattern := range []string{"[^.]*.tla", "[^.]*/[^.]*.tla", "[^.]*.cfg", "[^.]*/[^.]*.cfg"} {
		names, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			paths[filepath.Join(dir, name)] = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		text, err := os.ReadFile(path)
		switch {
		case err != nil:
			return nil, err
		case filepath.Dir(path) == filepath.Join(dir, tlc.TraceDir):
			r.traces[filepath.Base(path)] = string(text)
		case filepath.Ext(path) != ".tla":
			r.configs[path] = config.Parse(string(text))
		case r.modules[moduleName(path)] != "":
			return nil, fmt.Errorf("%s: the specification has a second module of this name; remove one", path)
		default:
			r.addModule(moduleName(path), string(text))
		}
	}
	return r, nil
}

func (r *revision) addModule(name, text string) {
	r.modules[name], r.imports[name] = text, reWord.FindAllString(imports(text), -1)
}

func (r *revision) model(name string) (Model, bool) {
	if i := slices.IndexFunc(r.models, func(m Model) bool { return m.Name == name }); i >= 0 {
		return r.models[i], true
	}
	return Model{}, false
}

func moduleName(file string) string { return strings.TrimSuffix(filepath.Base(file), ".tla") }

func (r *revision) config(m Model) config.File { return r.configs[tlc.Locate(r.dir, m.Cfg)] }

// unlisted returns the paths of the configurations that the manifest lacks.
func (r *revision) unlisted() []string {
	paths := maps.Clone(r.configs)
	for _, m := range r.models {
		delete(paths, tlc.Locate(r.dir, m.Cfg))
	}
	return slices.Sorted(maps.Keys(paths))
}

// importersOf returns the named modules, and all that import one of them.
func (r *revision) importersOf(names []string) map[string]bool {
	importers := map[string][]string{}
	for name, list := range r.imports {
		for _, imported := range list {
			importers[imported] = append(importers[imported], name)
		}
	}
	return closure(names, func(name string) []string { return importers[name] })
}

// importedBy returns the names of model m's module, and of all that it imports.
func (r *revision) importedBy(m Model) map[string]bool {
	return closure([]string{moduleName(m.Module)}, func(name string) []string { return r.imports[name] })
}

// parseOnly outlines those of the named modules that exist.
func (r *revision) parseOnly(ctx context.Context, tool tlc.Tool, names []string) (err error) {
	roots := slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool { return r.modules[name] == "" })
	r.outline, err = sany.ParseOutline(ctx, tool, r.modules, slices.Compact(roots))
	return err
}

// parse outlines the named modules, and all that import one of them. It leaves out the modules with semantic errors,
// unless an edited module has or imports such an error.
func (r *revision) parse(ctx context.Context, tool tlc.Tool, names, edited []string) (err error) {
	roots := r.importersOf(names)
	maps.DeleteFunc(roots, func(name string, _ bool) bool { return r.modules[name] == "" })
	for r.broken = map[string]string{}; ; {
		r.outline, err = sany.ParseOutline(ctx, tool, r.modules, slices.Sorted(maps.Keys(roots)))
		var invalid *sany.InvalidError
		if !errors.As(err, &invalid) {
			return err
		}
		faulty := slices.Collect(maps.Keys(invalid.ByModule))
		unusable, size := r.importersOf(faulty), len(roots)
		maps.DeleteFunc(roots, func(name string, _ bool) bool { return unusable[name] })
		if len(roots) == size || slices.ContainsFunc(edited, func(name string) bool { return unusable[name] }) {
			return err
		}
		for module, problem := range invalid.ByModule {
			// The errors of a module cause further ones in those that import it.
			others := slices.DeleteFunc(slices.Clone(faulty), func(name string) bool { return name == module })
			if r.modules[module] != "" && !r.importersOf(others)[module] {
				r.broken[module] = problem
			}
		}
	}
}

// closure returns the given nodes and all that can be reached from them.
func closure[T comparable](from []T, next func(T) []T) map[T]bool {
	seen := map[T]bool{}
	for pending := slices.Clone(from); len(pending) > 0; pending = pending[1:] {
		if node := pending[0]; !seen[node] {
			seen[node] = true
			pending = append(pending, next(node)...)
		}
	}
	return seen
}

// uses returns the IDs of the units on which the given names of a module depend, after the
// replacements of the configuration cfg.
func (r *revision) uses(module string, cfg config.File, names ...string) map[string]bool {
	scope := r.outline.Scopes[module]
	replaced := map[*sany.Unit][]*sany.Unit{}
	for _, a := range cfg.Constants() {
		if units := r.outline.Scopes[cmp.Or(a.Module, module)][a.Name]; len(units) == 1 && a.Operator == "<-" {
			replaced[units[0]] = scope[a.Value]
		} else if len(units) == 1 {
			replaced[units[0]] = nil
		}
	}
	var roots []*sany.Unit
	for _, name := range names {
		roots = append(roots, scope[name]...)
	}
	next := func(u *sany.Unit) []*sany.Unit {
		if by, ok := replaced[u]; ok {
			return by
		}
		return slices.Collect(maps.Keys(u.Uses))
	}
	ids := map[string]bool{}
	for u := range closure(roots, next) {
		if _, ok := replaced[u]; !ok || !u.Operator {
			ids[u.ID()] = true
		}
	}
	return ids
}

// usesAsWritten is like uses, without a configuration.
func (r *revision) usesAsWritten(module string, names ...string) map[string]bool {
	return r.uses(module, config.File{}, names...)
}

// usedBy returns the IDs of the units on which model m depends, and the names of its modules.
func (r *revision) usedBy(m Model) map[string]bool {
	ids := r.uses(moduleName(m.Module), r.config(m), slices.Concat(r.config(m).Names(), m.situationNames(), []string{sany.Assumptions})...)
	maps.Copy(ids, r.importedBy(m))
	return ids
}

// behaviourOf returns the IDs of the units that define the initial states and the steps of model m.
func (r *revision) behaviourOf(m Model) map[string]bool {
	return r.uses(moduleName(m.Module), r.config(m), r.config(m).Behaviour()...)
}

// propertyOnly returns the IDs of the units on which a property of model m depends, and its steps do not.
func (r *revision) propertyOnly(m Model, property string) map[string]bool {
	ids, steps := r.uses(moduleName(m.Module), r.config(m), property), r.behaviourOf(m)
	maps.DeleteFunc(ids, func(id string, _ bool) bool { return steps[id] })
	return ids
}

// modelFor returns the model of an unlisted configuration. If the file's name does not identify the
// module, it takes the smallest of those that define the most of the configuration's names.
func (r *revision) modelFor(path string) (Model, error) {
	m, err := FromFile(r.dir, r.models, path, "")
	if err == nil {
		return m, nil
	}
	words := reWord.FindAllString(blankComments(r.configs[path].String()), -1)
	most, size := 0, 0
	for _, listed := range r.models {
		scope := r.outline.Scopes[moduleName(listed.Module)]
		defined := 0
		for _, word := range words {
			defined += min(1, len(scope[word]))
		}
		if defined > most || defined == most && len(scope) < size {
			m.Module, most, size = listed.Module, defined, len(scope)
		}
	}
	if most == 0 {
		return m, fmt.Errorf("%s: cannot tell which module it configures; list it in %s", path, Manifest)
	}
	return m, nil
}
