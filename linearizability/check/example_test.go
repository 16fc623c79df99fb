package check_test

import (
	"context"
	"fmt"
	"log"

	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

// A replica gives the same offset to two messages.
func ExampleHistory() {
	var recorder history.Recorder
	for _, payload := range []op.Payload{"a", "b"} {
		recorder.Invoke(0, 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{payload}})
		recorder.Answer(0, 0, &op.Reply{Position: op.Position{Incarnation: 1, Offset: 0}, Count: 1})
	}
	ops, err := recorder.Operations()
	if err != nil {
		log.Fatal(err)
	}
	total, partitions, err := check.History(context.Background(), ops, check.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if total.Verdict != verdict.Pass {
		fmt.Printf("%s: %s\n", total.Verdict, partitions[0].Class)
	}
	// Output: fail: position reused
}
