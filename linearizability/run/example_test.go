package run_test

import (
	"context"
	"fmt"
	"log"

	"purgelab/linearizability/run"
)

// Three replicas serve 100 requests under every class of faults.
func ExampleRun() {
	result, err := run.Run(context.Background(), run.Settings{Seed: 1, Design: "ordered", Faults: "all", Ops: 100})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Verdict)
	// Output: pass
}
