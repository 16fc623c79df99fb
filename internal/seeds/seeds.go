// Package seeds defines the -seeds flag of the randomized tests below linearizability/. go test
// passes a flag to every package that it tests, so each of them imports this one. For example:
//
//	go test ./linearizability/run -seeds 500
//
// Only tests import it.
package seeds

import (
	"flag"

	"purgelab/internal/suite"
)

var count = flag.Int("seeds", 16, "number of seeds of each random test")

// Count returns how many seeds a randomized test should run. The seeds are 1 to Count().
func Count() uint64 { return uint64(max(1, *count)) }

// OrFewer returns full in the nightly suite or if -seeds is given, and otherwise fewer.
func OrFewer[T any](full, fewer T) T {
	if suite.Exhaustive() || explicit() {
		return full
	}
	return fewer
}

func explicit() (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "seeds" })
	return given
}
