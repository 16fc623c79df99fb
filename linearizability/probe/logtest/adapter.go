package logtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// profileOf returns the contract and the features of a log, according to the interfaces that it implements.
func profileOf(log Log, restarts bool) *adapter.Profile {
	p := &adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeaturePollOffset, operation.FeatureListOffsets}}
	if restarts {
		p.Semantics = "restart"
	}
	if _, ok := log.(Truncater); ok {
		p.Features = append(p.Features, operation.FeatureDeleteRecords)
	}
	if _, ok := log.(Purger); ok {
		p.Features = append(p.Features, operation.FeaturePurge)
	}
	if _, ok := log.(Bookmarker); ok {
		p.Features = append(p.Features, operation.FeatureBookmarks)
	}
	return p
}

// logBroker is both the broker and the connection through which scripts reach a Log.
type logBroker struct {
	log   Log
	guard *guard
	// first is the offset at which the log begins. Scripts and histories count from 0.
	first int64
}

// newLogBroker asks a new log where it begins.
func newLogBroker(log Log, timeout time.Duration) (logBroker, error) {
	a := logBroker{log: log, guard: &guard{timeout: timeout}}
	var first int64
	err := a.guard.do(func() (err error) {
		first, err = firstOffset(log)
		return err
	})
	if err == nil {
		a.first = first
	}
	return a, err
}

// firstOffset returns the offset at which a new log begins.
func firstOffset(log Log) (int64, error) {
	start, end, err := log.Bounds()
	if err != nil {
		return 0, fmt.Errorf("bounds of the new log: %w", err)
	} else if start != end {
		return 0, nil
	}
	return end, nil
}

func (a logBroker) Create(context.Context) (adapter.Profile, error) {
	return adapter.Profile{}, errors.ErrUnsupported // the test creates each log
}

func (a logBroker) Delete(context.Context) error                         { return nil }
func (a logBroker) Connect(context.Context, int) (adapter.Client, error) { return a, nil }
func (a logBroker) Close()                                               {}

// Do ends the script at an unexpected error or a panic, because an in-process log has no reason for one.
func (a logBroker) Do(_ context.Context, o *operation.Op) (operation.Answer, error) {
	var answer operation.Answer
	request := *o // a call that blocks outlives o
	err := a.guard.do(func() (err error) {
		answer, err = a.answer(&request)
		return err
	})
	if err != nil {
		return operation.Answer{}, &adapter.Violation{Promise: "a request succeeds, or is refused with ErrOutOfRange", Reason: fmt.Sprintf("%s: %v", o.DescribeRequest(), err)}
	}
	return answer, nil
}

// answer calls the log, and turns its refusal into an answer.
func (a logBroker) answer(o *operation.Op) (operation.Answer, error) {
	answer, err := a.call(o)
	switch refusable := o.F == operation.Poll || o.F == operation.DeleteRecords; {
	case errors.Is(err, ErrOutOfRange) && refusable:
		return operation.Answer{Code: op.OffsetOutOfRange}, nil
	case errors.Is(err, ErrOutOfRange) && o.F == operation.StoreBookmark:
		return operation.Answer{Code: op.InvalidOffset}, nil
	}
	return answer, err
}

func (a logBroker) call(o *operation.Op) (answer operation.Answer, err error) {
	var offset int64
	switch ask := &o.Ask; o.F {
	case operation.Append:
		var messages [][]byte
		for _, p := range ask.Payloads {
			messages = append(messages, []byte(p))
		}
		offset, err = a.log.Append(messages)
		return operation.Answer{Position: operation.At(offset - a.first)}, err
	case operation.Poll:
		messages, err := a.log.Read(a.first+ask.At.Offset, int(*ask.Max))
		answer.Records = []operation.Record{}
		for _, m := range messages {
			answer.Records = append(answer.Records, operation.Record{Payload: op.Payload(m)})
		}
		return answer, err
	case operation.ListOffsets:
		start, end, err := a.log.Bounds()
		if offset = end; ask.Which == op.EarliestOffset {
			offset = start
		}
		return operation.Answer{Position: operation.At(offset - a.first)}, err
	case operation.DeleteRecords:
		if offset = a.first + ask.At.Offset; ask.At.Offset < 0 { // the end
			_, offset, err = a.log.Bounds()
		}
		if err == nil {
			err = a.log.(Truncater).DeleteBefore(offset)
		}
		return answer, err
	case operation.Purge:
		return answer, a.log.(Purger).Purge()
	case operation.StoreBookmark:
		return answer, a.log.(Bookmarker).StoreBookmark(ask.Key, a.first+ask.At.Offset)
	}
	offset, found, err := a.log.(Bookmarker).Bookmark(o.Ask.Key)
	if !found {
		return operation.Answer{Found: new(false)}, err
	}
	return operation.Answer{Position: operation.At(offset - a.first)}, err
}

// reopening implements script.Injector. Its only fault reopens the log.
type reopening struct {
	logBroker
	*fault.Nemesis
	active bool
}

func (r *reopening) Active() bool { return r.active }

func (r *reopening) Begin(_ context.Context, _ []int, e fault.Event) error {
	r.Recorder.Fault(e.Fault, "")
	r.active = true
	return nil
}

func (r *reopening) Heal(context.Context) error {
	if !r.active {
		return nil
	}
	r.active = false
	if err := r.guard.do(r.log.(Reopener).Reopen); err != nil {
		return fmt.Errorf("reopen: %w", err)
	}
	return nil
}
