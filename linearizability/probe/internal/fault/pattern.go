package fault

import (
	"regexp"

	"purgelab/linearizability/probe/internal/adapter"
)

// variable matches the parts of a path that may differ between runs or releases: a random identifier, and any number.
var variable = regexp.MustCompile(adapter.ClusterNames + `|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[A-Za-z0-9]*(?:[0-9][A-Za-z]+[0-9]|[A-Z][a-z]*[0-9])[A-Za-z0-9]*|[0-9]+`)

// unwritable matches a character that a script or a pattern cannot hold as it is.
var unwritable = regexp.MustCompile(`[^!-~]|[#?\[\]\\]`)

var wildcards = regexp.MustCompile(`\*(?:[-_]?\*)+`)

// Pattern returns a pattern that matches a path in other runs too.
func Pattern(path string) string {
	return unwritable.ReplaceAllString(wildcards.ReplaceAllString(variable.ReplaceAllString(path, "*"), "*"), "?")
}
