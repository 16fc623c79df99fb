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

// line is one line of a workload script file: the JSON form of one client operation.
// docs/reference/fields.md#workload-files describes the format, and shows the comment of each field.
type line struct {
	// Client is the client that sends the request, from 0 to 63. It is required.
	Client *int `json:"client"`
	// At is the earliest start of the request, in simulated microseconds. The request starts later if the client's previous
	// one has not finished.
	At int64 `json:"at"`
	// F is the kind of request. It is required.
	F string `json:"f"`
	// Value holds the fields of the request, as in a history. It cannot have `session`, `sequence` or `intent`, because the simulator assigns those.
	Value json.RawMessage `json:"value,omitempty"`
	// Partition is the partition, from 0 to 63. The number also refers to the partition after it has been re-created.
	Partition op.Partition `json:"partition"`
	// Patience is the client's timeout in microseconds, after which the outcome is unknown. By default there is none.
	Patience int64 `json:"patience,omitempty"`
	// Accepted lets a purge be acknowledged as soon as its intent is committed, if it is `true`.
	Accepted bool `json:"accepted,omitempty"`
	// Topic makes a purge cover every partition, if it is `true`. Such a purge is acknowledged as with `accepted`.
	Topic bool `json:"topic,omitempty"`
	// InTwo makes a `recreate` delete and create the partition in two separate steps, if it is `true`.
	InTwo bool `json:"inTwo,omitempty"`
	// NoAck makes the client send the request without waiting for a reply, if it is `true`.
	NoAck bool `json:"noAck,omitempty"`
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
