package lifecycle

import (
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// unknown is an offset that the history does not record.
const unknown = -1

// request is a recorded request, with what follows from it under every schedule.
type request struct {
	*operation.Op
	index int   // in partition.requests
	until int64 // see History.end
	// The reply shows the records at the offsets from first to before next. Either may be unknown.
	first, next int64
	// misaligned marks a poll that does not begin at the offset that it asked for.
	misaligned bool
	// impossible, if not nil, says why the reply is wrong in every life.
	impossible *broker.Break
	// previous is the preceding poll of the same process, and origin the one that led to this poll's offset. Either may be nil.
	previous, origin *request
	// continues marks a poll at the offset where previous has left off.
	continues bool
}

// claims holds the appends that were acknowledged at one offset of any life, by call.
type claims []claim

type claim struct {
	*request
	// latest is the highest until of this claim and the earlier ones.
	latest int64
}

func (c claims) with(r *request) claims {
	if len(c) == 0 {
		return claims{{r, r.until}}
	}
	return append(c, claim{r, max(r.until, c[len(c)-1].latest)})
}

// between returns a part of c that has every claim that can have reached the broker between two times.
func (c claims) between(from, to int64) claims {
	c = c[sort.Search(len(c), func(n int) bool { return c[n].latest >= from }):]
	return c[:sort.Search(len(c), func(n int) bool { return c[n].Call > to })]
}

// partition holds the requests of a partition, except those that manage its topic.
type partition struct {
	number   op.Partition
	ops      []*operation.Op
	requests []*request // by call, like ops
	replies  []*request // the answered ones, by return
	appends  map[op.Payload][]*request
	claims   map[int64]claims // by offset
	// numbered says that each offset of a life holds one record.
	numbered  bool
	lastPolls map[int]*request // by process
}

func (t *topic) newPartition(number op.Partition, ops []*operation.Op) *partition {
	p := &partition{number: number, ops: ops, appends: map[op.Payload][]*request{}, claims: map[int64]claims{}, lastPolls: map[int]*request{}}
	p.numbered = t.Rules.Kind == broker.Log && !t.Rules.Restarts && !t.Rules.Protocol && t.Excerpt != broker.Sparse && first(t.admin, mayDelete) != nil
	for i, o := range ops {
		r := &request{Op: o, index: i, until: t.end(o), first: unknown, next: unknown}
		p.requests = append(p.requests, r)
		if o.HasAnswer() {
			p.replies = append(p.replies, r)
		}
		if p.numbered {
			p.addOffsets(r)
		}
	}
	slices.SortStableFunc(p.replies, func(a, b *request) int { return byReturn(a.Op, b.Op) })
	for _, r := range p.replies {
		if r.F == operation.Poll && p.numbered {
			p.follow(r)
		}
		if r.F == operation.Poll && r.first != unknown {
			t.checkOffsets(p, r)
		}
	}
	return p
}

// addOffsets indexes the payloads and offsets of a request. The retry of an append with a DedupID may have other payloads.
func (p *partition) addOffsets(r *request) {
	switch records := r.Answer.Records; {
	case r.F == operation.Append && r.Outcome != operation.NoEffect:
		if succeeded(r.Op) && r.Answer.Position != nil && r.Ask.DedupID == "" {
			r.first, r.next = r.Answer.Position.Offset, r.Answer.Position.Offset+int64(len(r.Ask.Payloads))
		}
		for k, payload := range r.Ask.Payloads {
			p.appends[payload] = append(p.appends[payload], r)
			if at := r.first + int64(k); r.first != unknown {
				p.claims[at] = p.claims[at].with(r)
			}
		}
	case len(records) > 0 && !slices.ContainsFunc(records, func(record operation.Record) bool { return record.At == nil }):
		r.first, r.next = records[0].At.Offset, records[len(records)-1].At.Offset+1
	case succeeded(r.Op) && r.Answer.Position != nil:
		r.next = r.Answer.Position.Offset + int64(len(records))
	}
}

// checkOffsets marks a poll whose records are out of sequence. Only a client's reset can explain a wrong first offset.
func (t *topic) checkOffsets(p *partition, r *request) {
	var appends []*operation.Op
	for _, record := range r.Answer.Records {
		for _, a := range p.appends[record.Payload] {
			appends = append(appends, a.Op)
		}
	}
	if b := t.Rules.FindBreak(r.Op, appends); b != nil && b.First && r.previous != nil && t.clientsLag() {
		r.misaligned = true
	} else if b != nil {
		r.impossible = b
	}
}

// askedOffset returns the offset that a poll asks for, or unknown.
func askedOffset(o *operation.Op) int64 {
	if o.F != operation.Poll || o.Ask.Strategy != op.AtOffset || o.Ask.At == nil {
		return unknown
	}
	return o.Ask.At.Offset
}

// findsNoBookmark reports whether o has a reply that is the same for an absent topic and for a new one.
func findsNoBookmark(o *operation.Op) bool {
	return o.F == operation.GetBookmark && succeeded(o) && (o.Answer.Found == nil && o.Answer.Position == nil || o.Answer.Found != nil && !*o.Answer.Found)
}

func isEmptyPoll(o *operation.Op) bool {
	return o.F == operation.Poll && succeeded(o) && len(o.Answer.Records) == 0
}

// needsTopic reports whether o has a reply that no absent topic gives.
func needsTopic(o *operation.Op) bool {
	return o.HasAnswer() && !o.ManagesTopic() && !findsNoBookmark(o) && !isEmptyPoll(o) && o.Answer.Code != op.NotFound
}

// server identifies who answers a request: the coordinator of the named group, or with "" the partition's leader.
func server(o *operation.Op) string {
	if o.F == operation.StoreBookmark || o.F == operation.GetBookmark || o.F == operation.DeleteBookmark {
		return o.Ask.Key
	}
	return ""
}
