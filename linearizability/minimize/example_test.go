package minimize_test

import (
	"context"
	"fmt"
	"log"

	"purgelab/linearizability/minimize"
	"purgelab/linearizability/run"
)

// A run with a defect shrinks to the requests that show the defect.
func ExampleRun() {
	settings := run.Settings{Seed: 1, Replicas: 1, Ops: 100, Defect: "start-not-stored"}
	small, err := minimize.Run(context.Background(), settings, minimize.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s, with at most 10 of %d requests: %t\n", small.Run.Verdict, small.BeforeOps, small.Ops <= 10)
	// Output: fail, with at most 10 of 100 requests: true
}
