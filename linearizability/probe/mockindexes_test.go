package probe

import (
	"cmp"
	"math"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mockTime is the timestamp of the message at a position.
func mockTime(at int64) *op.Timestamp { return new(op.Timestamp(1000 + 10*at)) }

// indexedProfile describes a stream that answers every question and takes every request.
func indexedProfile() adapter.Profile {
	p := subjectProfile()
	p.ReportsLag = true
	return withFeatures(p, operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeaturePollTimestamp,
		operation.FeatureNewConsumers, operation.FeatureCount, operation.FeatureCountPending, operation.FeatureDeleteMessage,
		operation.FeatureEraseMessage, operation.FeatureRollup, operation.FeatureCreateTopic)
}

// doIndexed serves the requests that a plain mockStream lacks. It returns false for any other. The quirk
// "stale-X" makes the index X miss every removal, "appends-update-X" only until the next append, and "late-X" only for a moment.
func (s *mockStream) doIndexed(o *operation.Op) (answer operation.Answer, served bool) {
	ask := &o.Ask
	index := func(name string) []entry {
		switch {
		case s.is("stale-" + name):
			return s.all
		case s.is("appends-update-" + name):
			return s.atAppend
		case s.is("late-" + name):
			return s.past.lagging()
		}
		return s.live
	}
	count := func(name string, from int64) *uint32 {
		return new(uint32(len(selectEntries(index(name), from, math.MaxInt64, ask.Subject))))
	}
	switch {
	case o.F == operation.CreateTopic:
		if s.is("creation-empties-the-topic") {
			s.live = nil
		}
	case o.DeletesMessage():
		return s.deleteMessage(o), true
	case o.F == operation.Count && ask.Key != "":
		answer.Count, answer.Position = count("pending", s.cursors[ask.Key]), operation.At(max(s.cursors[ask.Key]-1, 0))
		if s.is("reports-consumers-at-the-end") && len(s.live) < len(s.all) {
			answer.Position = operation.At(s.end() - 1)
		}
	case o.F == operation.Count && ask.Subject != "":
		answer.Count = count("subject-count", 0)
	case o.F == operation.Count:
		answer.Count = count("count", 0)
		answer.Gauges = map[operation.Gauge]int64{operation.StoredBytes: 50 * int64(len(index("bytes"))), operation.OldestTime: 0}
		if len(s.live) > 0 {
			answer.Gauges[operation.OldestTime] = int64(*mockTime(index("oldest-time")[0].at))
		}
	case o.F != operation.Poll || ask.Strategy == op.Next:
		return answer, false
	case ask.Strategy == op.AtTimestamp:
		found := slices.DeleteFunc(slices.Clone(s.live), func(e entry) bool { return *mockTime(e.at) < *ask.Timestamp })
		if s.is("times-need-the-newest") && *ask.Timestamp > 0 && len(s.live) > 0 && s.live[len(s.live)-1].at != s.end()-1 {
			found = nil
		}
		at := func(e entry) bool { return *mockTime(e.at) == *ask.Timestamp }
		if s.is("misses-the-time-of-a-hole") && slices.ContainsFunc(s.all, at) && !slices.ContainsFunc(s.live, at) {
			found = nil
		}
		if s.is("finds-the-newest-for-a-later-time") && len(found) == 0 {
			found = s.live[max(len(s.live)-1, 0):]
		}
		return records(found, ask), true
	case ask.Strategy == op.Last:
		found := selectEntries(index("last"), 0, math.MaxInt64, ask.Subject)
		return records(found[max(len(found)-int(*ask.Max), 0):], ask), true
	case ask.Key == operation.NewConsumer:
		return records(selectEntries(index("new-consumers"), cmp.Or(ask.At, operation.At(0)).Offset, math.MaxInt64, ask.Subject), ask), true
	case ask.Strategy == op.AtOffset && ask.Subject != "":
		return records(selectEntries(index("next"), ask.At.Offset, math.MaxInt64, ask.Subject), ask), true
	default:
		return answer, false
	}
	return answer, true
}

func (s *mockStream) deleteMessage(o *operation.Op) operation.Answer {
	i := slices.IndexFunc(s.live, func(e entry) bool { return e.at == o.Ask.At.Offset })
	switch {
	case i < 0 && !s.is("deletes-twice"):
		return operation.Answer{Code: op.NotFound}
	case i < 0, o.F == operation.EraseMessage && s.is("ignores-erasures"):
	case s.is("deletes-older-messages-too"):
		s.live = s.live[i+1:]
	default:
		s.live = slices.Concat(s.live[:i], s.live[i+1:])
	}
	return operation.Answer{}
}

// rollUp removes what the append of the newest message supersedes.
func (s *mockStream) rollUp(ask *operation.Ask) {
	if ask.Rollup == operation.NoRollup {
		return
	}
	purge := operation.Ask{Keep: new(uint32(1))}
	if ask.Rollup == operation.RollupSubject && !s.is("rolls-up-all-subjects") {
		purge.Subject = ask.Subject
	}
	s.purge(purge)
}
