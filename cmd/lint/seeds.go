package main

import (
	"path"
	"slices"
	"strings"
)

// seedFile fixes the seed of a package's property tests. The import rules allow no package that all of them could share.
const seedFile = "seed_test.go"

// checkSeed reports a package whose property tests would draw other cases in each run.
func checkSeed(m *module, p *listed) []finding {
	if !slices.Contains(slices.Concat(p.TestImports, p.XTestImports), "pgregory.net/rapid") || slices.Contains(p.TestGoFiles, seedFile) {
		return nil
	}
	dir := strings.TrimPrefix(p.ImportPath, m.path+"/")
	return []finding{{File: path.Join(dir, seedFile), Rule: "seed", Text: "tests that use rapid need this file; copy that of package model"}}
}
