package bugreport

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The models only accept or reject a reply. To name the right one, this file puts plausible replies in the place of
// the wrong one, and asks the checker about each.

const (
	// maxOperations, maxMessages and expectedTimeout bound that work.
	maxOperations, maxMessages = 400, 40
	expectedTimeout            = 10 * time.Second
	// maxAccepted is the most replies that a report lists. More would say less than the guarantee does.
	maxAccepted = 3
)

// acceptedReplies describes replies to the last cited request with which the history up to it passes. It returns
// nil if it finds none, or too many. The contract may allow further ones.
func acceptedReplies(c *contract.Contract, h *contract.History, cited []*operation.Op) []string {
	wrong := cited[len(cited)-1]
	ops := slices.DeleteFunc(script.SincePreviousTopic(h.Foreign, wrong.Call), func(o operation.Op) bool { return o.Call > wrong.Return })
	messages := storedMessages(ops)
	if wrong.Outcome != operation.Answered || len(ops) > maxOperations || len(messages) > maxMessages {
		return nil
	}
	// An earlier read may be wrong too, so a second attempt leaves out those that are no evidence.
	essential := slices.DeleteFunc(slices.Clone(ops), func(o operation.Op) bool {
		return !o.Writes() && !slices.ContainsFunc(cited, func(c *operation.Op) bool { return c.Line == o.Line })
	})
	ctx, cancel := context.WithTimeout(context.Background(), expectedTimeout)
	defer cancel()
	for _, ops := range [][]operation.Op{ops, essential} {
		edited := *h
		edited.Foreign, edited.Availability = ops, foreign.Availability{}
		o := &ops[slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == wrong.Line })]
		gets := func(want verdict.Verdict) bool {
			r, err := c.Judge(ctx, &edited, contract.Options{Checker: "fast"})
			return err == nil && r.Total.Verdict == want
		}
		if !gets(verdict.Fail) {
			return nil
		}
		var accepted []string
		for _, o.Answer = range plausibleAnswers(wrong, messages) {
			if text := o.DescribeAnswer(); text != wrong.DescribeAnswer() && !slices.Contains(accepted, text) && gets(verdict.Pass) {
				accepted = append(accepted, text)
			}
			if len(accepted) > maxAccepted || ctx.Err() != nil {
				return nil
			}
		}
		if accepted != nil {
			return accepted
		}
	}
	return nil
}

// message is a message whose position the history shows.
type message struct {
	operation.Record
	subject string
}

func storedMessages(ops []operation.Op) (all []message) {
	for _, o := range ops {
		at := o.Answer.Position
		if o.F != operation.Append || at == nil || o.Answer.Code != op.OK || at.Opaque() && len(o.Ask.Payloads) > 1 {
			continue
		}
		for k, payload := range o.Ask.Payloads {
			all = append(all, message{operation.Record{At: withOffset(at, at.Offset+int64(k)), Payload: payload}, o.Ask.Subject})
		}
	}
	return all
}

func withOffset(at *operation.Position, offset int64) *operation.Position {
	moved := *at
	moved.Offset = offset
	return &moved
}

func plausibleAnswers(wrong *operation.Op, messages []message) (all []operation.Answer) {
	got := wrong.Answer
	if wrong.Ask.At != nil && (wrong.F == operation.Poll || wrong.F == operation.DeleteRecords) {
		all = append(all, operation.Answer{Code: op.OffsetOutOfRange})
	}
	if wrong.F == operation.Poll {
		for _, records := range plausibleRecords(wrong, messages) {
			all = append(all, operation.Answer{Records: records})
		}
		return all
	}
	mayBeAbsent := wrong.F == operation.GetBookmark || wrong.Ask.Which == op.OffsetForTimestamp
	if mayBeAbsent {
		all = append(all, operation.Answer{Found: new(false)})
	} else if got.Code != op.OK && wrong.Writes() {
		return append(all, operation.Answer{})
	}
	for n := range int64(len(messages) + 2) {
		if got.Count != nil && int64(*got.Count) != n {
			all = append(all, operation.Answer{Count: new(uint32(n))}) // the gauges may be wrong with it
		}
		if at := cmp.Or(got.Position, operation.At(0)); (mayBeAbsent || got.Position != nil && at.Offset != n) && !at.Opaque() {
			all = append(all, operation.Answer{Count: got.Count, Position: withOffset(at, n)})
		}
		for _, gauge := range slices.Sorted(maps.Keys(got.Gauges)) {
			if varied := got; !gauge.IsTime() {
				varied.Gauges = maps.Clone(got.Gauges)
				varied.Gauges[gauge] = n
				all = append(all, varied)
			}
		}
	}
	return all
}

// plausibleRecords returns no messages, each run of consecutive ones, also within a subject, and the wrong reply
// with one message more or fewer.
func plausibleRecords(poll *operation.Op, messages []message) [][]operation.Record {
	all := [][]operation.Record{{}}
	add := func(selects func(i int) bool) {
		var records []operation.Record
		for i, m := range messages {
			if selects(i) && (poll.Ask.Max == nil || len(records) < int(*poll.Ask.Max)) {
				records = append(records, m.Record)
			}
		}
		if !slices.ContainsFunc(all, func(other []operation.Record) bool { return slices.Equal(other, records) }) {
			all = append(all, records)
		}
	}
	for k, m := range messages {
		add(func(i int) bool { return i >= k })
		add(func(i int) bool { return i >= k && messages[i].subject == m.subject })
		add(func(i int) bool {
			returned := slices.ContainsFunc(poll.Answer.Records, func(r operation.Record) bool { return r.Payload == messages[i].Payload })
			return returned != (i == k)
		})
	}
	return all
}
