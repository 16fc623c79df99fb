// Gateway simulates the design of Gateway.tla: two Kafka gateways with one client each, in front of
// one broker. It writes what the clients saw to history.jsonl, and the steps that the gateways and
// the broker took to trace.ndjson. One seed always gives the same files.
//
// The program has two bugs on purpose, which docs/own-design.md finds and fixes.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"iter"
	"log"
	"math/rand/v2"
	"os"
)

type object = map[string]any

// The broker's state.
var (
	records         []string
	stored, durable int // the start, in memory and on disk
)

var history, trace *json.Encoder

var now int // the clock of the history

func main() {
	seed := flag.Uint64("seed", 1, "determines the requests and their interleaving")
	flag.Parse()
	random := rand.New(rand.NewPCG(*seed, 0))
	history, trace = create("history.jsonl"), create("trace.ndjson")

	// Each client is a coroutine that runs until it pauses, and the seed chooses which one continues.
	var clients []func() (struct{}, bool)
	for g := 1; g <= 2; g++ {
		resume, stop := iter.Pull(func(yield func(struct{}) bool) {
			pause := func() { yield(struct{}{}) }
			for range 200 {
				request(g, random, pause)
				pause()
			}
		})
		defer stop()
		clients = append(clients, resume)
	}
	for range 2000 {
		clients[random.IntN(len(clients))]()
	}
}

// request sends one random request through gateway g, and records it in the history.
func request(g int, random *rand.Rand, pause func()) {
	offset := max(0, len(records)-random.IntN(4))
	switch random.IntN(3) {
	case 0:
		payload := fmt.Sprint("m", len(records))
		record(g, "invoke", "Produce", object{"payloads": []string{payload}})
		record(g, "ok", "Produce", object{"position": produce(payload)})
	case 1:
		record(g, "invoke", "DeleteRecords", object{"at": offset})
		record(g, "ok", "DeleteRecords", object{"position": deleteRecords(g, offset, pause)})
	case 2:
		record(g, "invoke", "Fetch", object{"at": offset})
		record(g, "ok", "Fetch", fetch(offset))
	}
}

func produce(payload string) int {
	records = append(records, payload)
	step("Produce", object{}, object{"end": len(records)})
	return len(records) - 1
}

func fetch(offset int) object {
	if offset < stored {
		return object{"code": "OFFSET_OUT_OF_RANGE"}
	}
	return object{"position": offset, "records": records[offset:]}
}

// deleteRecords returns the new start. The other gateway may run during each pause.
func deleteRecords(g, offset int, pause func()) int {
	step("Accept", object{"g": g, "offset": offset}, object{})
	pause()
	start := stored
	step("Read", object{"g": g}, object{"stored": start})
	pause()
	if offset > start {
		stored = offset
		step("Store", object{"g": g}, object{"stored": stored})
		start = offset
		pause()
		flush()
	}
	step("Reply", object{"g": g}, object{})
	return start
}

func flush() {
	durable = stored
	step("Flush", object{}, object{"durable": durable})
}

// record writes an event of the history: a client's request, or the reply that it received.
func record(client int, kind, request string, value object) {
	now++
	must(history.Encode(object{"time": now, "process": client, "type": kind, "f": request, "value": value}))
}

// step writes an event of the trace: an action of Gateway.tla, and a part of the state after it.
func step(action string, args, state object) {
	must(trace.Encode(object{"action": action, "args": args, "state": state}))
}

func create(name string) *json.Encoder {
	file, err := os.Create(name)
	must(err)
	return json.NewEncoder(file)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
