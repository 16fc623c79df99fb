package foreign_test

import (
	"bufio"
	"bytes"
	"fmt"
	"log"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A client's requests are recorded, written as a history, and read again.
func Example() {
	var recorder history.Recorder
	recorder.Invoke(0, 1, &op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}})
	recorder.Answer(0, 2, &op.Reply{Position: op.Position{Incarnation: 1}, Count: 1})
	recorder.Invoke(1, 3, &op.Request{Kind: op.Purge})
	recorder.Unknown(1, 4, 0, "timeout")

	var file bytes.Buffer
	if err := history.Write(&file, recorder.Events()); err != nil {
		log.Fatal(err)
	}
	ops, err := foreign.Read("history.jsonl", foreign.Purgelab, bufio.NewReader(&file))
	if err != nil {
		log.Fatal(err)
	}
	for _, o := range ops {
		fmt.Println(o.F, "answered:", o.Outcome == operation.Answered)
	}
	// Output:
	// append answered: true
	// purge answered: false
}
