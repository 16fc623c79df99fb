package target

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/model/op"
)

// PollFeatures maps the strategy of a poll to the feature that it needs.
var PollFeatures = map[op.Strategy]Feature{op.Next: PollNext, op.AtOffset: PollOffset, op.First: PollFirst, op.Last: PollLast}

// Supports returns an error unless the broker supports request o with all its fields. The generated
// workload has only supported requests, but a script may contain any.
func (p *Profile) Supports(o *foreign.Op) error {
	if p.Has(MessageKeys) && o.F == foreign.Append { // any message key is supported
		unkeyed := *o
		unkeyed.Ask.Subject, o = "", &unkeyed
	}
	needs, uses := features(o)
	for _, f := range needs {
		if !p.Has(f) {
			return fmt.Errorf("the broker, or this probe of it, lacks %s", f)
		}
	}
	ask := &o.Ask
	given := map[string]bool{
		"payloads": len(ask.Payloads) > 0, "key": ask.Key != "", "at": ask.At != nil, "max": ask.Max != nil, "subject": ask.Subject != "",
		"keep": ask.Keep != nil, "timestamp": ask.Timestamp != nil, "auto_commit": ask.AutoCommit,
	}
	for name, is := range given {
		if is && !slices.Contains(uses, name) {
			return fmt.Errorf("this %s takes no %s", o.F, name)
		}
	}
	switch {
	case ask.Key != "" && !slices.Contains(Keys, ask.Key):
		return fmt.Errorf("the consumers are %v, not %s", Keys, ask.Key)
	case ask.At != nil && ask.Keep != nil:
		return errors.New("a purge takes at or keep, not both")
	case ask.Subject != "" && !slices.Contains(AllSubjects, ask.Subject):
		return fmt.Errorf("the subjects are %v, not %s", AllSubjects, ask.Subject)
	}
	return nil
}

// features returns the broker features that request o requires, and the names of the arguments that
// this kind of request may have.
func features(o *foreign.Op) (needs []Feature, fields []string) {
	ask := &o.Ask
	need := func(given bool, f Feature) {
		if given {
			needs = append(needs, f)
		}
	}
	need(ask.Subject != "", Subjects)
	switch o.F {
	case foreign.Append:
		need(ask.Timestamp != nil, ProducerTime)
		return needs, []string{"payloads", "subject", "timestamp"}
	case foreign.CreateConsumer:
		need(true, CreateConsumer)
		need(ask.Which != op.EarliestOffset, CreateAtEnd)
		return needs, []string{"key", "at"}
	case foreign.DeleteConsumer:
		return []Feature{DeleteConsumer}, []string{"key"}
	case foreign.RecreateTopic:
		return []Feature{RecreateTopic}, nil
	case foreign.Poll:
		need(true, cmp.Or(PollFeatures[ask.Strategy], Feature("poll-"+ask.Strategy.String())))
		need(ask.AutoCommit, AutoCommit)
		switch ask.Strategy {
		case op.Next:
			return needs, []string{"max", "subject", "key", "auto_commit"}
		case op.AtOffset:
			return needs, []string{"max", "subject", "at"}
		}
		return needs, []string{"max", "subject"}
	case foreign.StoreBookmark:
		return []Feature{Bookmarks}, []string{"key", "at"}
	case foreign.GetBookmark:
		return []Feature{Bookmarks}, []string{"key"}
	case foreign.DeleteBookmark:
		return []Feature{DeleteBookmark}, []string{"key"}
	case foreign.ListOffsets:
		if ask.Which == op.OffsetForTimestamp {
			return []Feature{Timestamps}, []string{"timestamp"}
		}
		return []Feature{ListOffsets}, nil
	case foreign.DeleteRecords:
		return []Feature{DeleteRecords}, []string{"at"}
	case foreign.Settle:
		return []Feature{Acks}, []string{"key", "payloads"}
	case foreign.Return:
		return []Feature{Naks}, []string{"key", "payloads"}
	case foreign.Purge:
		need(ask.Subject != "", PurgeSubject)
		need(ask.At != nil, PurgeBelow)
		need(ask.Keep != nil, PurgeKeep)
		need(ask.Key != "", PurgeKey)
		need(len(needs) == 0, Purge)
		return needs, []string{"subject", "at", "keep", "key"}
	}
	return []Feature{Feature(o.F)}, []string{"key", "at"}
}
