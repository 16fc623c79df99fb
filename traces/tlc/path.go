package tlc

import (
	"os"
	"path/filepath"
)

// subdirectories lists the subdirectories of a specification that are also searched for TLA+ modules.
// TLA+ has one global namespace, so the subdirectory is not part of a module's name.
var subdirectories = []string{"refinement", "models", "simulation"}

// TraceDir is the subdirectory of the trace modules. They import a module that is generated from traces, so no model uses them.
const TraceDir = "trace"

// SearchPath returns the directories that hold the modules of the given specification
// directories: each one, followed by those of its standard subdirectories that exist.
func SearchPath(dirs ...string) []string {
	var path []string
	for _, dir := range dirs {
		path = append(path, dir)
		for _, sub := range subdirectories {
			if info, err := os.Stat(filepath.Join(dir, sub)); err == nil && info.IsDir() {
				path = append(path, filepath.Join(dir, sub))
			}
		}
	}
	return path
}

// Locate returns the path of a module or configuration, given its slash-separated name,
// on the search path of dir. An absolute name is returned as it is. For a file that does
// not exist the result lies directly in dir, so that opening it gives a useful error.
func Locate(dir, name string) string {
	if name = filepath.FromSlash(name); filepath.IsAbs(name) {
		return name
	}
	for _, d := range SearchPath(dir) {
		if _, err := os.Stat(filepath.Join(d, name)); err == nil {
			return filepath.Join(d, name)
		}
	}
	return filepath.Join(dir, name)
}

// resolved returns the options as TLC needs them: Dir is the directory of the module,
// Config is relative to it, and Library is the whole search path in absolute form.
func (o Options) resolved() (Options, error) {
	library := SearchPath(append([]string{o.Dir}, o.Library...)...)
	for i, dir := range library {
		abs, err := filepath.Abs(dir)
		if err != nil {
			return o, err
		}
		library[i] = abs
	}
	module, config := Locate(library[0], o.Module), Locate(library[0], o.Config)
	// The operating system resolves ".." from the real directory, not from a link to it.
	dir, err := filepath.EvalSymlinks(filepath.Dir(module))
	if err != nil {
		return o, err
	}
	o.Dir, o.Module, o.Library = dir, filepath.Base(module), library
	o.Config, err = filepath.Rel(dir, config)
	return o, err
}
