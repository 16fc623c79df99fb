package models

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/model/undecided"
)

// A strayModule is a user's module that extends the design of a model, but that the model does not import. A configuration
// that was copied under its old name, for example, still selects the built-in module.
type strayModule struct {
	name       string
	configured bool // a configuration of its own lies beside it
}

// noteStrayModules says which of the user's modules the pass of an unedited model leaves out. The outcome becomes undecided
// if nothing else checks one of them.
func (o *Outcome) noteStrayModules(before *revision, dir string) {
	for _, s := range strayModules(before, dir, o.Model) {
		if s.configured {
			o.note(fmt.Sprintf("this model does not use your module %s; check %[1]s.cfg too", s.name))
		} else {
			fact, advice := noModelUses(s.name)
			o.leaveUndecided(undecided.ChangeNotSeen.Because("%s: %s", fact, advice))
		}
	}
}

func noModelUses(module string) (fact, advice string) {
	return fmt.Sprintf("no model uses your module %s, so none takes its steps or checks its properties", module),
		fmt.Sprintf("put %s.cfg beside it, or check a FILE.cfg with --module %[1]s", module)
}

// strayModules returns those of model m, which has passed, so that its files are known to be readable.
func strayModules(before *revision, dir string, m Model) (list []strayModule) {
	dirs, _ := searchPath(dir, m.Module)
	files, _ := moduleFiles(dirs)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
		// Editors write hidden files, and TLC 1.8.0 writes a module for each counterexample.
		return before.modules[name] != "" || strings.HasPrefix(name, ".") || strings.Contains(name, "_TTrace")
	})
	if len(names) == 0 {
		return nil
	}
	g := newGroup(before, dir)
	g.read(files)
	listed, _ := Load(dir)
	design := g.after.designOf(m)
	for _, name := range names {
		used := len(g.after.importersOf([]string{name})) > 1 ||
			slices.ContainsFunc(listed, func(other Model) bool { return moduleName(other.Module) == name })
		if !used && slices.Contains(g.after.extendedBy(name), design) {
			list = append(list, strayModule{name, isFile(strings.TrimSuffix(files[name], ".tla") + ".cfg")})
		}
	}
	return list
}
