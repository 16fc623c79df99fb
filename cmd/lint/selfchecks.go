package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// selfChecks are the packages that test purgelab itself. Product code must not import them.
var selfChecks = []string{"linearizability/selfcheck/..."}

// selfCheckUsers lists the commands of the self-checks, the only non-test files that may import them.
var selfCheckUsers = []string{
	"cmd/purgelab/teeth.go", "cmd/purgelab/teethreasons.go", "cmd/purgelab/minimizedefects.go", "cmd/purgelab/tracecoverage.go",
}

// checkSelfCheckImports keeps product code independent of the packages that exist to test purgelab
// itself (selfChecks). It reports each file of p that imports one.
func checkSelfCheckImports(m *module, p *listed) ([]finding, error) {
	from := m.rel(p.ImportPath)
	if matchesAny(selfChecks, from) {
		return nil, nil
	}
	files, err := m.parse(p, p.GoFiles)
	if err != nil {
		return nil, err
	}
	var out []finding
	for i, f := range files {
		name := path.Join(from, p.GoFiles[i])
		if slices.Contains(selfCheckUsers, name) {
			continue
		}
		for _, spec := range f.Imports {
			to := m.rel(strings.Trim(spec.Path.Value, "\"`"))
			if matchesAny(selfChecks, to) {
				out = append(out, finding{name, m.fset.Position(spec.Pos()).Line, "self-check", fmt.Sprintf("product code must not depend on a self-check, but imports %s", to)})
			}
		}
	}
	return out, nil
}
