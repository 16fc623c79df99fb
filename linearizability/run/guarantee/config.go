package guarantee

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// config is a TLC configuration file.
type config struct {
	head                   string // the text without the invariants and properties
	invariants, properties []string
}

// config builds the TLC configuration of model l from its base .cfg file, with some constants overridden.
// It removes the properties in the known argument, which are already known to be violated. It also
// removes the refinement properties, except the one that the guarantee matrix reports as Linearizable.
func (l *level) config(dir string, known []string) (*config, error) {
	raw, err := os.ReadFile(tlc.Locate(dir, l.cfg))
	if err != nil {
		return nil, fmt.Errorf("models: %w", err)
	}
	file := tlc.ParseConfigFile(string(raw))
	for _, name := range slices.Sorted(maps.Keys(l.set)) {
		if _, ok := file.Constant(name); !ok {
			return nil, fmt.Errorf("models: spec/%s does not set the constant %s", l.cfg, name)
		}
		file = file.Set(name, l.set[name])
	}
	return newConfig(file).only(func(p string) bool {
		p = l.matrixName(p)
		return !strings.HasPrefix(p, "Refines") && !strings.HasSuffix(p, "Spec") && !slices.Contains(known, p) && (l.only == nil || slices.Contains(l.only, p))
	}), nil
}

func newConfig(file tlc.ConfigFile) *config {
	return &config{file.WithoutProperties().String(), file.Names("INVARIANT"), file.Names("PROPERTY")}
}

func (c *config) String() string {
	out := c.head
	for _, l := range []struct {
		word string
		list []string
	}{{"INVARIANTS", c.invariants}, {"PROPERTIES", c.properties}} {
		if len(l.list) > 0 {
			out += l.word + "\n    " + strings.Join(l.list, "\n    ") + "\n"
		}
	}
	return out
}

// all returns the names of the invariants and properties that the TLC configuration checks.
func (c *config) all() []string { return append(slices.Clone(c.invariants), c.properties...) }

// only returns a copy of the TLC configuration that checks only the properties for which keep is
// true.
func (c *config) only(keep func(string) bool) *config {
	drop := func(p string) bool { return !keep(p) }
	return &config{c.head, slices.DeleteFunc(slices.Clone(c.invariants), drop), slices.DeleteFunc(slices.Clone(c.properties), drop)}
}
