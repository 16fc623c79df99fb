package lifecycle

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// window is the time in which one life of a partition can serve requests: from born to closed.
type window struct {
	epoch
	// closed is the time by which the next deletion has been applied. It never falls from one life to the next.
	closed int64
	// usuallyClosed is earlier than closed if the window has been prolonged.
	usuallyClosed int64
	// writableUntil is the last call of a write that a prolonged window admits, or never.
	writableUntil int64
	// staleUntil takes the place of closed for a read that may come from a replica that is behind.
	staleUntil int64
	// absentUntil is the time until which a client may find no topic.
	absentUntil int64
	// restart is the first append that shows this life, or a later one, to have begun. It may be nil.
	restart *operation.Op
}

// windows returns the windows of a partition, whose requests are part.
//
// The delay of a deletion ends at a settled event, or when the new topic acknowledges its first append: all in-sync
// replicas then have that topic. With slow, an old topic that was still empty may have acknowledged such an append.
func (t *topic) windows(s schedule, part []*operation.Op, slow bool) []window {
	appends := filter(part, func(o *operation.Op) bool { return o.F == operation.Append && succeeded(o) })
	windows := make([]window, len(s.epochs))
	for n, e := range s.epochs {
		windows[n] = window{epoch: e, closed: never, writableUntil: never, staleUntil: never, absentUntil: min(returnOf(e.creation), s.endOf(n))}
	}
	if t.Lags {
		t.findRestarts(windows, appends, slow)
	}
	for n := len(windows) - 1; n > 0; n-- {
		w, old := &windows[n], &windows[n-1]
		old.staleUntil = min(t.applied(w.epoch), w.closed)
		restarted := returnOf(w.restart)
		if succeeded(w.request) {
			restarted = max(restarted, w.to)
		}
		old.closed = min(old.staleUntil, restarted)
	}
	for n := range windows {
		w := &windows[n]
		w.usuallyClosed = w.closed
		if n > 0 && !t.lags(w.epoch) {
			continue
		}
		found := returnOf(w.restart)
		if found >= s.endOf(n) { // the history lacks the first offset, so any append must do
			next := sort.Search(len(appends), func(i int) bool { return appends[i].Call > w.born })
			found = returnOf(first(appends[next:], succeeded))
		}
		w.absentUntil = min(t.settledAfter(w.absentUntil), found, w.closed)
	}
	return windows
}

// findRestarts sets the field restart. Each life acknowledges offset 0 at most once, and such an append is taken to be that
// of the newest life that it can have reached.
func (t *topic) findRestarts(windows []window, appends []*operation.Op, slow bool) {
	seen := map[op.Payload]bool{} // a retry gets the offset of its first attempt
	restarts := filter(appends, func(o *operation.Op) bool {
		if o.Answer.Position == nil || o.Answer.Position.Offset != 0 || len(o.Ask.Payloads) == 0 || seen[o.Ask.Payloads[0]] {
			return false
		}
		seen[o.Ask.Payloads[0]] = true
		return true
	})
	slices.SortStableFunc(restarts, byReturn)
	firsts := make([]*operation.Op, len(windows)) // the first append of each life
	if len(windows) > 1 && len(appends) > 0 && appends[0].Return < windows[1].born {
		firsts[0] = appends[0]
	}
	for _, o := range restarts {
		newest := len(windows) - 1
		for windows[newest].born > o.Return {
			newest--
		}
		// If that life has had its first append, the earlier ones were acknowledged late, by lives that seemed to be unused.
		free := newest
		for slow && free > 0 && firsts[free] != nil && firsts[free].Call <= t.applied(windows[free].epoch) {
			free--
		}
		if firsts[free] == nil {
			copy(firsts[free:], firsts[free+1:newest+1])
			firsts[newest] = o
		}
	}
	var restart *operation.Op
	for n := len(windows) - 1; n > 0; n-- {
		o, created := firsts[n], windows[n].to
		if windows[n].creation != nil {
			created = windows[n].creation.Return
		}
		if o != nil && firsts[n-1] == nil && o.Call <= created { // it may as well be the first append of the old life
			o = first(appends, func(later *operation.Op) bool { return later.Call > created })
		}
		restart = cmp.Or(o, restart)
		windows[n].restart = restart
	}
}

// reachable returns the lives that a request may have reached, in order.
func (t *topic) reachable(windows []window, o *operation.Op) (lives []int) {
	stale := t.Rules.StaleReads && !o.Writes()
	n := sort.Search(len(windows), func(n int) bool { return o.Call <= windows[n].closed || stale && o.Call <= windows[n].staleUntil })
	for end := t.end(o); n < len(windows) && windows[n].from <= end; n++ {
		if o.Writes() && o.Call > windows[n].writableUntil {
			continue
		}
		if born := windows[n].born; born <= end && born != never || findsNoBookmark(o) {
			lives = append(lives, n)
		}
	}
	return lives
}

// absentFrom returns the life whose absent topic may have given the reply to o. It reports whether there is one.
func (t *topic) absentFrom(windows []window, o *operation.Op) (int, bool) {
	n := sort.Search(len(windows), func(n int) bool { return windows[n].from > o.Return }) - 1
	for ; n >= 0 && o.Call <= windows[n].closed; n-- {
		switch w := &windows[n]; {
		case o.Call > w.absentUntil:
		case n == 0 && (w.creation == nil || !t.Rules.ShortPolls):
		case o.Answer.Code == op.NotFound:
			return n, true
		case !isEmptyPoll(o) || !t.Lags:
		case o.Call > returnOf(w.creation) && o.Ask.At != nil && o.Ask.At.Offset == 0: // the new topic has the same reply
			return 0, false
		case t.Rules.ShortPolls || o.Call <= t.applied(w.epoch) || o.Return > w.born && w.creation != nil:
			return n, true
		}
	}
	return 0, false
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
