package report

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/internal/padding"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// unknownReply stands for the reply of an operation whose outcome is unknown.
const unknownReply = "unknown"

// clientEvent is the invocation or the completion of an operation in a simulated run.
type clientEvent struct {
	// Op has the process, the line, and the request or the reply.
	operation.Op
	kind    history.Type
	micros  int64
	replied bool
	note    string
}

// StreamOperations returns an iterator over the client operations in a simulated run's history, whose
// times are in microseconds. It keeps only the operations in flight in memory. The file name appears
// in errors.
func StreamOperations(file string, r io.Reader) iter.Seq2[Operation, error] {
	in := jsonl.NewReader(r, new(fields.Decoder))
	return paired(func() (e clientEvent, err error) {
		line, err := in.Next()
		for err == nil && line.OfNemesis {
			line, err = in.Next()
		}
		if err == nil {
			e = clientEvent{Op: line.Op, kind: history.Type(line.Type), note: line.Note}
			e.Line, e.replied = line.Object.Line, line.Type == jsonl.OK || line.Written.Has(operation.FieldCode)
			e.Process, e.micros, err = line.Numbers()
		}
		if cause, ok := errors.AsType[*form.Error](err); ok {
			err = &foreign.Error{File: file, Line: cause.Line, Column: cause.Column, Err: cause.Err}
		}
		return e, err
	})
}

// paired yields each operation when next returns its completion, and those without one at io.EOF.
func paired(next func() (clientEvent, error)) iter.Seq2[Operation, error] {
	return func(yield func(Operation, error) bool) {
		inFlight := map[int]clientEvent{}
		var now int64
		for {
			e, err := next()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				yield(Operation{}, err)
				return
			}
			now = e.micros
			if e.kind == history.Invoke {
				inFlight[e.Process] = e
				continue
			}
			call, ok := inFlight[e.Process]
			delete(inFlight, e.Process)
			if ok && !yield(simulated(&call, &e, e.kind.String()), nil) {
				return
			}
		}
		for _, process := range slices.Sorted(maps.Keys(inFlight)) {
			call := inFlight[process]
			if !yield(simulated(&call, &clientEvent{micros: now}, "open"), nil) {
				return
			}
		}
	}
}

func simulated(call, end *clientEvent, outcome string) Operation {
	request := call.ReplicaRequest()
	o := Operation{
		Process: call.Process, Partition: int(call.Partition), Name: call.F, Line: call.Line, Generation: -1,
		Start: call.micros / 1000, End: end.micros / 1000, Outcome: outcome, Purges: call.F == operation.DeleteRecords,
		Request: model.DescribeRequest(&request), Reply: cmp.Or(end.note, unknownReply), removal: removalOf(&call.Op, &end.Answer),
	}
	if end.replied {
		o.Reply = model.DescribeReply(&request, new(end.ReplicaReply(nil)))
		if end.kind == history.OK && end.Answer.Code != op.OK {
			o.Outcome = "error"
		}
	}
	padding.Trim(&o.Request, &o.Reply)
	return o
}
