// Command adapter connects NATS's file store to the delete-records vectors. Build it with ../build.sh:
//
//	build.sh out
//	purgelab vectors run DIR --suite delete-records -- out/nats-adapter
//
// Consumers, snapshots and the deletion of a stream belong to layers above the store, and are left out.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
)

type request struct {
	Do   string
	From uint64
	Dir  string
	Op   struct {
		Kind     string
		Messages []string
		Offset   int64
	}
}

type reply map[string]any

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	r := &replica{}
	requests, replies := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var req request
		if err := requests.Decode(&req); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := replies.Encode(answer(r, req)); err != nil {
			return err
		}
	}
}

// answer serves a request, and turns an error into a result.
func answer(r *replica, req request) reply {
	out := reply{"result": "ok"}
	switch err := serve(r, req, out); {
	case err == nil:
	case errors.Is(err, errOutOfRange):
		out["result"] = "invalid"
	case r.needsRestart():
		out["result"], out["why"] = "stopped", err.Error()
	default:
		out["result"], out["why"] = "error", err.Error()
	}
	return out
}

func serve(r *replica, req request, out reply) (err error) {
	switch req.Do {
	case "hello":
		out["suites"] = []string{"delete-records"}
		out["features"] = []string{"directory", "survives-errors", "durable-appends"}
	case "open":
		err = r.open(req.Dir)
	case "close":
		r.close()
	case "apply":
		err = apply(r, req, out)
	case "checkpoint":
		err = r.store.RunTimers()
	case "view":
		start, end := r.bounds()
		view := reply{"start": start, "end": end}
		view["messages"], err = r.read(start)
		out["view"] = view
	case "read":
		out["messages"], err = r.read(req.From)
	default:
		err = fmt.Errorf("unknown request %q", req.Do)
	}
	return err
}

func apply(r *replica, req request, out reply) error {
	switch req.Op.Kind {
	case "append":
		return r.append(req.Op.Messages)
	case "noop":
		return nil
	case "deleteRecords":
		if err := r.deleteRecords(req.Op.Offset); err != nil {
			return err
		}
		out["start"], _ = r.bounds()
		return nil
	default:
		return fmt.Errorf("unknown op %q", req.Op.Kind)
	}
}
