package broker

import (
	"cmp"
	"slices"

	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Excerpt is the kind of a partial history: Whole, Contiguous or Sparse. The kind determines which
// operations may have been omitted. The checker does not assume that a partial history begins with an
// empty log; it accepts any initial state that fits the operations.
type Excerpt string

const (
	// Whole is not an excerpt.
	Whole Excerpt = ""
	// Contiguous may omit operations, but none that moved the log's end between those it keeps.
	Contiguous Excerpt = "contiguous"
	// Sparse may omit any append. Replies are checked only for messages that the excerpt appends.
	Sparse Excerpt = "sparse"
)

// Weaken prepares a partial history for checking, so that it is not rejected merely because
// operations were omitted. It returns relaxed checker rules, and ops without the reply details that
// depend on omitted operations. e says which operations may have been omitted.
func (e Excerpt) Weaken(rules Rules, ops []operation.Op) (Rules, []operation.Op) {
	if e == Whole {
		return rules, ops
	}
	rules.BeginsEmpty, rules.Complete, rules.Excerpt = false, false, e
	if e == Contiguous {
		rules.Backlog = rules.Kind == Queue
		return rules, ops
	}
	rules.Holes, rules.ReadsEverything = rules.Kind != Queue, false
	appended := map[op.Payload]bool{}
	for i := range ops {
		for _, payload := range ops[i].Ask.Payloads {
			appended[payload] = appended[payload] || ops[i].F == operation.Append
		}
	}
	ops = slices.Clone(ops)
	for i := range ops {
		switch o := &ops[i]; o.F {
		case operation.Purge, operation.Count:
			o.Answer.Count, o.Answer.Gauges = nil, nil
		case operation.Poll:
			dropRecords(o, rules.Kind, appended)
		case operation.Settle, operation.Return:
			o.Ask.Payloads = slices.DeleteFunc(slices.Clone(o.Ask.Payloads), func(p op.Payload) bool { return !appended[p] })
		}
	}
	return rules, ops
}

// dropRecords adapts poll o to a partial history, which omits some appends. It removes the messages
// of those appends from the reply, because the checker would take them for messages that nobody
// wrote.
func dropRecords(o *operation.Op, kind Kind, appended map[op.Payload]bool) {
	a := &o.Answer
	if len(a.Records) == 0 {
		return
	}
	first, kept := cmp.Or(a.Records[0].At, a.Position), []operation.Record{}
	for k, r := range a.Records {
		if r.At == nil && first != nil && (k == 0 || kind == Log) {
			r.At = new(*first)
			r.At.Offset += int64(k)
		}
		if appended[r.Payload] {
			kept = append(kept, r)
		}
	}
	switch dropped := len(a.Records) - len(kept); {
	case len(kept) == 0:
		a.Records, a.Position = nil, nil
	case o.Ask.Max != nil && dropped > 0:
		o.Ask.Max = new(*o.Ask.Max - uint32(min(dropped, request.Limit(o))))
		fallthrough
	default:
		a.Records = kept
	}
}
