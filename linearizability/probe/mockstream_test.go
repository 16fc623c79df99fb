package probe

import (
	"maps"
	"math"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mockStream has consumers with read positions, under the contracts nats and pulsar.
type mockStream struct {
	mock
	all, live []entry
	atAppend  []entry           // live, as of the latest append
	skipped   int64             // the positions that purges have jumped over
	past      timeline[[]entry] // of live
	cursors   map[string]int64
	returned  map[string][]entry
	// cursorsAtPurge holds the cursors as of the latest purge.
	cursorsAtPurge map[string]int64
}

func (s *mockStream) end() int64 { return int64(len(s.all)) + s.skipped + 1 }

func (s *mockStream) init() {
	if s.cursors == nil {
		s.cursors, s.returned = map[string]int64{}, map[string][]entry{}
	}
}

func (s *mockStream) do(_ int, o *operation.Op) (operation.Answer, error) {
	s.init()
	defer func() { s.past.add(s.live) }()
	if s.Has(operation.FeatureCount) {
		if answer, served := s.doIndexed(o); served {
			return answer, nil
		}
	}
	switch ask := &o.Ask; {
	case o.F == operation.Append:
		e := entry{s.end(), ask.Payloads[0], ask.Subject}
		if s.all = append(s.all, e); !s.is("keeps-nothing") {
			s.live = append(s.live, e)
		}
		s.rollUp(ask)
		s.atAppend = s.live
		return at(e.at), nil
	case o.F == operation.ListOffsets && ask.Which == op.EarliestOffset && len(s.live) > 0:
		return at(s.live[0].at), nil
	case o.F == operation.ListOffsets:
		return at(s.end()), nil
	case o.F == operation.Count && s.is("counts-a-cleared-backlog"):
		return operation.Answer{Count: new(uint32(len(s.live)))}, nil
	case o.F == operation.Count:
		return operation.Answer{Count: new(uint32(s.end() - max(s.cursors[ask.Key], 1)))}, nil
	case o.F == operation.Purge && s.Semantics == "pulsar":
		s.skipAll(ask.Key)
	case o.F == operation.Purge:
		return s.purge(*ask), nil
	case o.F == operation.Return && !s.is("ignores-naks"), o.F == operation.Settle && s.is("loses-acks") && s.every(3):
		i := slices.IndexFunc(s.all, func(e entry) bool { return e.payload == ask.Payloads[0] })
		if !s.is("ignores-naks-after-purges") || s.all[i].at >= s.cursorsAtPurge[ask.Key] {
			s.returned[ask.Key] = append(s.returned[ask.Key], s.all[i])
		}
	case o.F == operation.Poll && ask.Strategy == op.Next:
		return s.pull(ask), nil
	case o.F == operation.Poll && ask.Strategy == op.First:
		return records(selectEntries(s.live, 0, math.MaxInt64, ask.Subject), ask), nil
	case o.F == operation.Poll && ask.Subject != "":
		return records(selectEntries(s.live, ask.At.Offset, math.MaxInt64, ask.Subject), ask), nil
	case o.F == operation.Poll:
		return records(selectEntries(s.live, ask.At.Offset, ask.At.Offset+1, ""), ask), nil
	}
	return operation.Answer{}, nil
}

func (s *mockStream) purge(ask operation.Ask) operation.Answer {
	below := s.end()
	if ask.At != nil && ask.At.Offset > 0 { // 0 means not set
		below = min(below, ask.At.Offset)
	}
	if s.is("ignores-the-subject") {
		ask.Subject = ""
	}
	removed := selectEntries(s.live, 0, below, ask.Subject)
	if ask.Keep != nil && !s.is("ignores-keep") {
		removed = removed[:max(len(removed)-int(*ask.Keep), 0)]
	}
	s.live = slices.DeleteFunc(slices.Clone(s.live), func(e entry) bool { return slices.Contains(removed, e) })
	if ask.At != nil && ask.Subject == "" { // the sequence jumps
		s.skipped += max(ask.At.Offset-s.end(), 0)
	}
	if s.cursorsAtPurge = maps.Clone(s.cursors); s.is("purges-forget-naks") {
		clear(s.returned)
	}
	if s.is("purges-skip-survivors") {
		s.skipAll("")
	}
	return operation.Answer{Count: new(uint32(len(removed)))}
}

func (s *mockStream) skipAll(key string) {
	for _, k := range adapter.Keys {
		if (key == "" || key == k || s.is("skips-all-subscriptions")) && !s.is("never-purges") {
			s.cursors[k] = s.end()
		}
	}
}

func (s *mockStream) pull(ask *operation.Ask) operation.Answer {
	seen := s.live
	_, started := s.returned[ask.Key]
	switch {
	case s.is("starts-at-purged-messages") && !started:
		seen = s.all
	case s.is("never-delivers"), s.is("starves-one-consumer") && ask.Key == adapter.Keys[1]:
		seen = nil
	case s.is("consumers-ignore-purges"):
		seen = s.all
	case s.is("delivers-late"):
		seen = s.past.lagging()
	case s.is("withholds-the-newest"):
		seen = seen[:max(len(seen)-1, 0)]
	}
	due := slices.DeleteFunc(s.returned[ask.Key], func(e entry) bool {
		return !slices.Contains(seen, e) && !slices.Contains(s.live, e) && !s.is("redelivers-purged-messages")
	})
	again := len(due)
	due = append(due, selectEntries(seen, s.cursors[ask.Key], math.MaxInt64, ask.Subject)...)
	n := min(len(due), int(*ask.Max))
	s.returned[ask.Key] = slices.Clone(due[min(n, again):again])
	if n > again && s.Has(operation.FeatureAcks) { // without acks, each poll attaches anew
		s.cursors[ask.Key] = due[n-1].at + 1
	}
	return records(due, ask)
}

func streamProfile(allow ...string) adapter.Profile {
	return adapter.Profile{
		Semantics: "nats", Allow: allow, MaxAppend: 1, MaxRead: 1,
		Features: []operation.Feature{operation.FeaturePollOffset, operation.FeaturePollNext, operation.FeatureListOffsets, operation.FeaturePurge, operation.FeatureAcks},
	}
}

func subjectProfile(allow ...string) adapter.Profile {
	p := streamProfile(allow...)
	p.Features = append(p.Features, operation.FeatureSubjects)
	return p
}

func pulsarProfile(allow ...string) adapter.Profile {
	return adapter.Profile{
		Semantics: "pulsar", Allow: allow, MaxAppend: 1,
		Features: []operation.Feature{operation.FeaturePollFirst, operation.FeaturePollNext, operation.FeaturePurge, operation.FeaturePurgeKey},
	}
}
