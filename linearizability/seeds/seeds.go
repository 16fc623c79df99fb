// Package seeds defines the -seeds flag of the randomized tests below linearizability/. go test
// passes a flag to every package that it tests, so each of them imports this one. For example:
//
//	go test ./linearizability/run -seeds 500
//
// Only tests import it.
package seeds

import (
	"flag"
	"testing"
)

var count = flag.Int("seeds", 16, "number of seeds of each random test")

// Count returns how many seeds a randomized test should run. The seeds are 1 to Count().
func Count() uint64 { return uint64(max(1, *count)) }

// OrShort returns full, or short under go test -short. An explicit -seeds overrides -short.
func OrShort[T any](full, short T) T {
	explicit := false
	flag.Visit(func(f *flag.Flag) { explicit = explicit || f.Name == "seeds" })
	if testing.Short() && !explicit {
		return short
	}
	return full
}
