package fault

import (
	"regexp"
	"strings"

	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
)

// variable matches the parts of a path that may differ between runs or releases: a random identifier, any number, and a secret.
var variable = regexp.MustCompile(secrets.Marks + `|` + adapter.ClusterNames + `|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[A-Za-z0-9]*(?:[0-9][A-Za-z]+[0-9]|[A-Z][a-z]*[0-9])[A-Za-z0-9]*|[0-9]+`)

// unwritable matches a character that a script or a pattern cannot hold as it is.
var unwritable = regexp.MustCompile(`[^!-~]|[#?\[\]\\]`)

var wildcards = regexp.MustCompile(`\*(?:[-_]?\*)+`)

// Pattern returns a pattern that matches a path in other runs too.
func Pattern(path string) string {
	return unwritable.ReplaceAllString(wildcards.ReplaceAllString(variable.ReplaceAllString(path, "*"), "*"), "?")
}

var consumerName = regexp.MustCompile(`(?:` + strings.Join(adapter.Keys, "|") + `)\b`)

// PatternWithConsumers is like Pattern, but keeps the names of the probe's consumers, which are the same in every
// run. A broker may write its consumers' files concurrently, so the third such call can be any consumer's.
func PatternWithConsumers(path string) string {
	name := consumerName.FindStringIndex(path)
	if name == nil {
		return Pattern(path)
	}
	return Pattern(path[:name[0]]) + path[name[0]:name[1]] + PatternWithConsumers(path[name[1]:])
}
