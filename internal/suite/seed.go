package suite

import (
	"cmp"
	"flag"
	"fmt"
	"os"

	_ "pgregory.net/rapid" // defines the flag rapid.seed
)

// SeedVariable is the environment variable with the seed of the property tests. The default is 1, so
// that they draw the same cases in every run. make test-nightly sets a new seed.
const SeedVariable = "RAPID_SEED"

func init() {
	if err := flag.Set("rapid.seed", cmp.Or(os.Getenv(SeedVariable), "1")); err != nil {
		panic(fmt.Errorf("%s: %w", SeedVariable, err))
	}
}
