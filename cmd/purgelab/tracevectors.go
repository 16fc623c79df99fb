package main

import (
	"github.com/spf13/cobra"

	"purgelab/traces/vectors"
)

// writeVectors is "purgelab trace behaviours --vectors", which writes version 1.
func writeVectors(cmd *cobra.Command, suite, out string) error {
	if suite != vectors.PurgeSuite && suite != vectors.DeleteRecordsSuite {
		return usageError("--vectors %q: must be %s or %s", suite, vectors.PurgeSuite, vectors.DeleteRecordsSuite)
	}
	for _, name := range []string{"model", "count", "steps", "seed", "cover", "counterexample"} {
		if cmd.Flags().Changed(name) {
			return usageError("--vectors cannot be combined with --%s", name)
		}
	}
	if out == "" {
		return usageError("--out is required")
	}
	return generateVectors(cmd, 1, suite, out)
}
