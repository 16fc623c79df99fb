package probe

import (
	"errors"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mockLog is a log with offsets and bookmarks, under the contracts restart, continue, kafka and iggy.
type mockLog struct {
	mock
	logState
	past      timeline[logState]
	bookmarks map[string]int64
	purges    []time.Time // when the accepted purges apply
	// deferred is set while a purge waits for the next append.
	deferred bool
	// tentative is a start that a deletion of unknown outcome shows until the next write.
	tentative int64
	// unconfirmed holds the cutoffs whose latest deletion has failed.
	unconfirmed map[int64]bool
}

type logState struct {
	entries    []entry // also those below the start
	start, end int64
}

func (l *mockLog) do(_ int, o *operation.Op) (operation.Answer, error) {
	if l.bookmarks == nil {
		l.bookmarks = map[string]int64{}
	}
	for len(l.purges) > 0 && time.Now().After(l.purges[0]) {
		l.purges = l.purges[1:]
		l.purge()
	}
	defer func() { l.past.add(l.logState) }()
	ask := &o.Ask
	switch {
	case l.is("stores-nothing"):
		return operation.Answer{}, nil
	case o.F == operation.Append:
		return l.append(ask.Payloads)
	case o.F == operation.Count && l.is("counts-deleted-messages"):
		return operation.Answer{Count: new(uint32(l.end))}, nil
	case o.F == operation.Count:
		return operation.Answer{Count: new(uint32(l.end - l.start))}, nil
	case o.F == operation.Poll:
		return l.poll(ask), nil
	case o.F == operation.DeleteRecords && ask.At.Offset < -1 && !l.is("takes-any-negative-cutoff"):
		return operation.Answer{Code: op.OffsetOutOfRange}, nil
	case o.F == operation.DeleteRecords:
		return l.deleteRecords(ask.At.Offset)
	case o.F == operation.ListOffsets && ask.Which == op.LatestOffset:
		return at(l.end), nil
	case o.F == operation.ListOffsets:
		return at(max(l.start, l.tentative)), nil
	case o.F == operation.StoreBookmark && ask.At.Offset >= l.end && l.Semantics != "kafka":
		return operation.Answer{Code: op.InvalidOffset}, nil
	case o.F == operation.StoreBookmark && !l.is("forgets-bookmarks"):
		l.bookmarks[ask.Key] = ask.At.Offset
	case o.F == operation.GetBookmark:
		if stored, ok := l.bookmarks[ask.Key]; ok {
			return at(stored), nil
		}
		return operation.Answer{Found: new(false)}, nil
	case o.F == operation.Purge && l.is("purges-late"):
		l.purges = append(l.purges, time.Now().Add(mockLag))
	case o.F == operation.Purge && l.is("purges-at-the-next-append"):
		l.deferred = true
	case o.F == operation.Purge && !l.is("never-purges"):
		l.purge()
	}
	return operation.Answer{}, nil
}

func (l *mockLog) append(payloads []op.Payload) (operation.Answer, error) {
	switch {
	case l.is("refuses-appends"):
		return operation.Answer{Code: op.BadRequest}, nil
	case l.is("leaves-holes"):
		l.end++
	case l.deferred:
		l.deferred = false
		l.purge()
	}
	position, lost := l.end, l.is("loses-appends") && l.every(4)
	for _, p := range payloads {
		if !lost {
			l.entries = append(l.entries, entry{at: l.end, payload: p})
		}
		l.end++
	}
	l.tentative = 0
	switch {
	case l.is("keeps-four"):
		l.start = max(l.start, l.end-4)
	case l.is("keeps-nothing"):
		l.start = l.end
	case l.is("empties-itself"):
		l.purge()
	case l.is("undoes-deletions") && l.every(3):
		l.start = 0
	}
	return at(position), nil
}

func (l *mockLog) purge() {
	if !l.Contract().RestartsOffsets() || l.is("keeps-offsets") {
		l.start = l.end
	} else {
		l.logState = logState{}
	}
	if l.Contract().RestartsOffsets() && !l.is("keeps-bookmarks") {
		clear(l.bookmarks)
	}
}

// failsDeletion selects every other deletion, but never the same cutoff twice in a row. A probe is rightly
// undecided if one request fails three times and never succeeds again.
func (l *mockLog) failsDeletion(cutoff int64) bool {
	if l.unconfirmed == nil {
		l.unconfirmed = map[int64]bool{}
	}
	l.unconfirmed[cutoff] = !l.unconfirmed[cutoff] && l.every(2)
	return l.unconfirmed[cutoff]
}

func (l *mockLog) deleteRecords(cutoff int64) (operation.Answer, error) {
	below := cutoff
	if cutoff == -1 {
		below = l.end
	}
	l.tentative = 0
	switch {
	case below > l.end:
		return operation.Answer{Code: op.OffsetOutOfRange}, nil
	case l.is("loses-unconfirmed-deletions") && l.failsDeletion(cutoff):
		l.tentative = below
		return operation.Answer{}, errors.New("the leader changed")
	case l.is("never-purges"):
		return at(below), nil
	case l.is("deletes-one-more"):
		l.start = max(l.start, min(below+1, l.end))
		return at(below), nil
	case l.is("deletes-everything"):
		below = l.end
	}
	if l.start = max(l.start, below); l.is("reports-its-cutoff") {
		return at(below), nil
	}
	return at(l.start), nil
}

func (l *mockLog) poll(ask *operation.Ask) operation.Answer {
	s := l.logState
	s.start = max(s.start, l.tentative)
	switch {
	case l.is("reads-a-late-replica") && ask.Strategy != op.Next:
		s = l.past.lagging()
	case l.is("reads-deleted-messages"):
		s.start = 0
	}
	from := s.start
	if stored, ok := l.bookmarks[ask.Key]; ok && ask.Strategy == op.Next {
		from = max(from, stored+1)
	} else if ask.Strategy == op.AtOffset {
		from = ask.At.Offset
	}
	if from > s.end && l.is("waits-beyond-the-end") || from < s.start && l.is("waits-below-the-start") {
		return records(nil, ask)
	}
	if outside := from < s.start || from > s.end && l.Semantics != "iggy"; outside && ask.Strategy == op.AtOffset || l.is("refuses-polls") {
		return operation.Answer{Code: op.OffsetOutOfRange}
	}
	switch {
	case l.is("never-delivers"):
		s.end = 0
	case l.is("delivers-late"):
		s.end = l.past.lagging().end
	case l.is("withholds-the-newest"):
		s.end--
	}
	found := selectEntries(s.entries, from, s.end, "")
	if l.is("reads-backwards") {
		slices.Reverse(found)
	}
	return records(found, ask)
}

func logProfile(semantics string, allow ...string) adapter.Profile {
	p := adapter.Profile{Semantics: semantics, Allow: allow}
	if p.Contract().RestartsOffsets() {
		p.Features = []operation.Feature{operation.FeaturePollOffset, operation.FeaturePollFirst, operation.FeaturePollNext, operation.FeatureBookmarks, operation.FeaturePurge}
	} else {
		p.Features = []operation.Feature{operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureDeleteRecords}
	}
	if slices.Contains(allow, "holes") {
		p.MaxAppend = 1
	}
	return p
}
