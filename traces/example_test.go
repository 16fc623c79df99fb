package traces_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"

	"purgelab/impl/observe"
	"purgelab/spec"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// A replica completes a purge without switching to the new generation's directory.
func Example() {
	var file bytes.Buffer
	w := traces.NewWriter(&file, traces.Header{Version: 2, Design: "ordered", Replicas: 1, Partitions: 1})
	w.Observe(observe.Event{Replica: 1, Action: traces.Boot, Kind: "none", Front: 1, Applied: 1})
	w.Observe(observe.Event{Replica: 1, Action: traces.Commit, Op: 2, Term: 1, Kind: "purge", Generation: 1, Applied: 1})
	w.Observe(observe.Event{Replica: 1, Action: traces.PurgeBegin, Op: 2, Generation: 1, Applied: 1})
	w.Observe(observe.Event{Replica: 1, Action: traces.PurgeComplete, Op: 2, Generation: 1, Applied: 2})
	if err := w.Close(); err != nil {
		log.Fatal(err)
	}
	trace, err := traces.Read(&file, "purge.ndjson")
	if err != nil {
		log.Fatal(err)
	}

	specDir, err := os.MkdirTemp("", "spec")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(specDir)
	if err := os.CopyFS(specDir, spec.Files); err != nil {
		log.Fatal(err)
	}
	cache, err := tlc.CacheDir()
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	tool, err := tlc.Find(ctx, cache, os.Stderr) // downloads TLC into that directory, if necessary
	if err != nil {
		log.Fatal(err)
	}
	reports, err := traces.Validate(ctx, tool, traces.Options{Spec: specDir}, []*traces.Trace{trace})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(reports[0].Rejections[0].Reason)
	// Output: the new generation's directory does not exist: PurgeComplete needs a PurgeSwitch first
}
