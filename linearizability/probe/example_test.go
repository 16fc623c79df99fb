package probe_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"purgelab/linearizability/probe"
)

// A script of the track record shows its bug on the built-in NATS.
func ExampleRun() {
	out, err := os.MkdirTemp("", "probe")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(out)

	options := probe.Defaults("nats")
	options.Replay, options.Out, options.ShrinkTimeout = "nats-lookup-by-time", out, 0
	result, err := probe.Run(context.Background(), options)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Verdict)
	// Output: fail
}
