package workload

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"purgelab/internal/strictjson"
	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A script is stored as JSON lines. Requests have the same form as in a history
// (docs/history.md):
//
//	{"client":0,"at":402511,"f":"append","value":{"payloads":["m1"]},"partition":0}
//	{"client":2,"at":403020,"f":"purge","value":{},"partition":0,"patience":50000}
//	{"client":1,"at":510000,"f":"recreate","partition":0,"inTwo":true}
//
// The field at is the earliest start, in microseconds. A file that was cut off between two lines cannot be detected.

// line is one line of a workload script file: the JSON form of one client operation.
type line struct {
	Client    *int            `json:"client"`
	At        int64           `json:"at"`
	F         string          `json:"f"`
	Value     json.RawMessage `json:"value,omitempty"`
	Partition op.Partition    `json:"partition"`
	Patience  int64           `json:"patience,omitempty"`
	Accepted  bool            `json:"accepted,omitempty"`
	Topic     bool            `json:"topic,omitempty"`
	InTwo     bool            `json:"inTwo,omitempty"`
	NoAck     bool            `json:"noAck,omitempty"`
}

// recreate names the step that re-creates a partition. Histories have no such operation.
const recreate = "recreate"

// Write writes the script in the format that Parse reads.
func (s *Script) Write(w io.Writer) error {
	b := bufio.NewWriter(w)
	for i := range s.Steps {
		step := &s.Steps[i]
		l := line{
			Client: &step.Client, At: step.At, F: recreate, Partition: step.Request.Partition, Patience: step.Patience,
			Accepted: step.Accepted, Topic: step.Topic, InTwo: step.InTwo, NoAck: step.NoAck,
		}
		if !step.Recreate {
			l.F = step.Request.Kind.String()
			var err error
			if l.Value, err = history.EncodeRequest(step.Request); err != nil {
				return fmt.Errorf("workload: step %d: %w", i+1, err)
			}
		}
		e := json.NewEncoder(b)
		e.SetEscapeHTML(false)
		if err := e.Encode(l); err != nil {
			return fmt.Errorf("workload: step %d: %w", i+1, err)
		}
	}
	return b.Flush()
}

// Parse reads a script, which is a fixed workload. Errors state the file name and the line number.
func Parse(file string, r io.Reader) (*Script, error) {
	in := strictjson.NewLines(r)
	s := new(Script)
	for in.Scan() {
		step, err := parseStep(in)
		if err != nil {
			return nil, fmt.Errorf("workload: %s:%d: %w", file, in.Number(), in.Explain(err))
		}
		s.Steps = append(s.Steps, step)
	}
	if err := in.Err(); err != nil {
		return nil, fmt.Errorf("workload: %s:%d: %w", file, in.Number(), err)
	}
	if len(s.Steps) == 0 {
		return nil, fmt.Errorf("workload: %s: the file has no operations", file)
	}
	return s, nil
}

// scriptKinds are the operations that a script may contain.
var scriptKinds = operation.Functions(func(k *operation.Kind) bool { return op.KindNamed(k.F) != 0 && !k.ReplicaOnly })

// maxCount limits the number of clients, and that of partitions, in a script.
const maxCount = 64

func parseStep(in *strictjson.Lines) (Step, error) {
	var l line
	if err := in.Decode(&l); err != nil {
		return Step{}, err
	}
	switch {
	case l.Client == nil || *l.Client < 0 || *l.Client >= maxCount:
		return Step{}, fmt.Errorf("client: expected a number from 0 to %d", maxCount-1)
	case l.Partition >= maxCount:
		return Step{}, fmt.Errorf("partition %d: expected 0 to %d", l.Partition, maxCount-1)
	case l.At < 0 || l.Patience < 0:
		return Step{}, fmt.Errorf("at %d, patience %d: times cannot be negative", l.At, l.Patience)
	}
	s := Step{Client: *l.Client, At: l.At, Choice: Choice{
		Patience: l.Patience, Accepted: l.Accepted, Topic: l.Topic, InTwo: l.InTwo, NoAck: l.NoAck, Recreate: l.F == recreate,
	}}
	if s.Recreate {
		s.Request = &op.Request{Partition: l.Partition}
		return s, nil
	}
	if !slices.Contains(scriptKinds, l.F) {
		return Step{}, fmt.Errorf("f %q: expected %s or one of %v", l.F, recreate, scriptKinds)
	}
	value := []byte(l.Value)
	if len(value) == 0 {
		value = []byte("{}")
	}
	kind := op.KindNamed(l.F)
	var err error
	s.Request, err = history.DecodeRequest(kind, l.Partition, value)
	switch {
	case err != nil:
		return Step{}, err
	case kind == op.Append && len(s.Request.Payloads) == 0:
		return Step{}, errors.New("payloads: an append needs at least one")
	case s.Request.Session != 0 || s.Request.Sequence != 0 || s.Request.Intent != 0:
		return Step{}, errors.New("session, sequence and intent are not allowed: the simulator assigns them")
	}
	return s, nil
}
