// Package defect lists the bugs that can be switched on by name in a replica's
// configuration. They test the checkers: a checker that misses the defect made for
// it is itself broken.
//
// Each defect breaks one rule. Its code is in the file defects.go of the package
// that enforces the rule, and the correct path calls it through a one-line hook
// whose name begins with "defect". A hook costs one comparison when the defect is off.
//
// To add a defect, add its switch here and a row to linearizability/selfcheck/teeth/table.go, and a command to
// cmd/purgelab/uncaught.go. Then update the two stored tables, from the repository root:
//
//	purgelab teeth NAME --force --out linearizability/selfcheck/teeth/testdata/matrix.md
//	purgelab minimize --force --defects linearizability/minimize/testdata/defects.md NAME
package defect

import (
	"fmt"
	"slices"
)

// Set identifies the defect that is switched on. Despite its name, it holds at most one; the zero
// value means none.
type Set uint8

// Has reports whether one of the given defects is switched on.
func (s Set) Has(these ...Set) bool { return slices.Contains(these, s) }

// Info describes one defect.
type Info struct {
	Defect Set
	// Name is what Parse accepts.
	Name string
	// Description is one sentence that says what the defect does wrong.
	Description string
}

// Group lists the defects that break one part of the replica's design, such as state transfer.
type Group struct {
	Title   string
	Defects []Info
}

// Catalog returns every defect, grouped by the part of the design that it breaks.
func Catalog() []Group {
	groups := slices.Clone(catalog)
	for i := range groups {
		groups[i].Defects = slices.Clone(groups[i].Defects)
	}
	return groups
}

// Lookup finds a defect by its current or former name.
func Lookup(name string) (Info, bool) {
	name = CurrentName(name)
	for _, g := range catalog {
		for _, d := range g.Defects {
			if d.Name == name {
				return d, true
			}
		}
	}
	return Info{}, false
}

// Names returns the current names of all defects, sorted.
func Names() []string {
	var names []string
	for _, g := range catalog {
		for _, d := range g.Defects {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Parse returns the defect with the given name. The empty string is no defect.
func Parse(name string) (Set, error) {
	d, ok := Lookup(name)
	if !ok && name != "" {
		return 0, fmt.Errorf("unknown defect %q; `purgelab defects` lists them", name)
	}
	return d.Defect, nil
}
