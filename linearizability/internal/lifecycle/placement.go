package lifecycle

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// span holds the lives from lo to hi.
type span struct{ lo, hi int }

func (s span) has(n int) bool { return s.lo <= n && n <= s.hi }
func (s span) is(n int) bool  { return s == span{n, n} }

func (s span) lives() (all []int) {
	for n := s.lo; n <= s.hi; n++ {
		all = append(all, n)
	}
	return all
}

// placement holds the lives that each request may still have. Its rules exclude only what the order of the lives or the
// checker would reject, whatever becomes of the other requests.
type placement struct {
	*assignment
	spans []span // by request
	// misfit is the first reply for which no life was left, or nil. It keeps its span.
	misfit *request

	// The rest follows from the spans, and is indexed by life. opened is the first reply to an append in that life or a
	// later one. entered is the time from which a server has that life or a later one: a group's coordinator, or with "" all.
	opened  []int64
	entered map[string][]int64
	// lastPlaced is the last call of a reply that has only that life.
	lastPlaced []int64
	// spare holds one call for each record that may have any offset, except those of stragglers. If it is nil, any number may.
	spare [][]int64
	// ends is the highest offset that a life or an earlier one may reach.
	ends []int64
}

// with returns the placement in which the given replies have the lives that life selects.
func (s *placement) with(replies []*request, life func(*request) int) *placement {
	next := &placement{assignment: s.assignment, spans: slices.Clone(s.spans), misfit: s.misfit}
	for _, r := range replies {
		next.spans[r.index] = span{life(r), life(r)}
	}
	for before := []span(nil); !slices.Equal(before, next.spans); {
		before = slices.Clone(next.spans)
		next.survey()
		next.narrowAll()
	}
	return next
}

// sweep narrows the spans once, without counting spare records. A reply may at first have every earlier life, so that
// counting them would take time for each pair of a request and a life.
func (s *placement) sweep() {
	s.surveyReplies()
	s.ends = slices.Repeat([]int64{math.MaxInt64}, len(s.windows))
	s.narrowAll()
	s.misfit = nil // with finds the first one under all rules
}

func (s *placement) narrowAll() {
	for _, r := range s.replies {
		s.narrow(r)
	}
}

// place gives a reply the one life n.
func (s *placement) place(r *request, n int) {
	s.spans[r.index], s.lastPlaced[n] = span{n, n}, max(s.lastPlaced[n], r.Call)
}

// guess returns the placement in which each reply, in the order of their returns, takes the likeliest life that is left.
func (s *placement) guess() *placement {
	g := &placement{assignment: s.assignment, spans: slices.Clone(s.spans)}
	g.survey()
	for _, r := range g.replies {
		lives := g.byLikelihood(r, g.spans[r.index])
		n := lives[max(0, slices.IndexFunc(lives, func(n int) bool { return g.fits(r, n) }))]
		g.place(r, n)
		g.narrow(r)
	}
	return g.with(nil, nil)
}

// byLikelihood orders the lives of a span: the newest that had begun at the reply, then the later ones, then the earlier.
func (s *placement) byLikelihood(r *request, of span) []int {
	newest := of.hi
	for newest > of.lo && min(s.windows[newest].to, s.opened[newest]) > r.Return {
		newest--
	}
	earlier := span{of.lo, newest - 1}.lives()
	slices.Reverse(earlier)
	return append(span{newest, of.hi}.lives(), earlier...)
}

// survey computes the fields that follow from the spans.
func (s *placement) survey() {
	s.work -= len(s.requests) / 2
	s.surveyReplies()
	s.spare, s.ends = make([][]int64, len(s.windows)), make([]int64, len(s.windows))
	for _, r := range s.requests {
		sp := &s.spans[r.index]
		if !r.HasAnswer() {
			sp.lo = s.firstNotOver(r, *sp)
		}
		if isEmptyPoll(r.Op) && sp.hi == 0 {
			s.ends[0] = max(s.ends[0], askedOffset(r.Op))
		} else if r.HasAnswer() {
			s.ends[sp.lo] = max(s.ends[sp.lo], r.next)
		}
		for n := s.lastOwn(r); r.F == operation.Append && r.Outcome != operation.NoEffect && (sp.has(n) || s.mayRepeat(r, n)); n-- {
			if r.first == unknown || s.mayRepeat(r, n) {
				s.spare[n] = append(s.spare[n], slices.Repeat([]int64{r.Call}, len(r.Ask.Payloads))...)
			}
		}
	}
	for n := range s.ends {
		s.ends[n] += int64(len(s.spare[n]) + s.stragglers.records[n])
		if n > 0 {
			s.ends[n] = max(s.ends[n], s.ends[n-1])
		}
	}
}

func (s *placement) surveyReplies() {
	s.opened, s.entered = slices.Repeat([]int64{never}, len(s.windows)+1), map[string][]int64{}
	s.lastPlaced = make([]int64, len(s.windows))
	for _, r := range s.replies {
		s.show(r)
	}
}

// show records that the server of a reply had reached its lowest life.
func (s *placement) show(r *request) {
	lower := func(times []int64, time int64) []int64 {
		if times == nil {
			times = slices.Repeat([]int64{never}, len(s.windows)+1)
		}
		for n := s.spans[r.index].lo; n >= 0 && times[n] > time; n-- {
			times[n] = time
		}
		return times
	}
	if sp := s.spans[r.index]; sp.lo == sp.hi {
		s.place(r, sp.lo)
	}
	switch {
	case r.Answer.Code == op.NotFound, s.Lags && isEmptyPoll(r.Op), r.impossible != nil:
		return
	case r.F == operation.Append && succeeded(r.Op):
		lower(s.opened, r.Return)
	}
	if group := server(r.Op); group != "" {
		s.entered[group] = lower(s.entered[group], r.Return)
	}
	s.entered[""] = lower(s.entered[""], s.spread(r.Return, s.slow))
}

// isOver reports whether the server of a request had left life n before the call. Once the new topic acknowledges an
// append, all its in-sync replicas have it, and only a slow broker still has the old one. A consumer that has
// read the new topic does not continue in the old one.
func (s *placement) isOver(r *request, n int) bool {
	after := func(times []int64) bool { return times != nil && r.Call > times[n+1] }
	stale := s.Rules.StaleReads && !r.Writes() && !r.Settled()
	goesBack := r.continues && r.origin != nil && r.origin.first != unknown && s.spans[r.origin.index].lo > n
	return !stale && (!s.slow && after(s.opened) && !s.mayBePrefetched(r, n) || goesBack || after(s.entered[""]) || after(s.entered[server(r.Op)]))
}

// firstNotOver returns the first life of a span that is not over for a request, or else the last. The lives before one
// that is over are over too.
func (s *placement) firstNotOver(r *request, of span) int {
	return of.lo + sort.Search(of.hi-of.lo, func(n int) bool { return !s.isOver(r, of.lo+n) })
}

// mayRepeat reports whether an earlier attempt of a write may have changed a life before its own. A deletion makes the
// leader fail the writes that wait for its followers.
func (s *placement) mayRepeat(r *request, n int) bool {
	return s.Lags && s.reach[r.index].lo <= n && n < s.spans[r.index].hi && r.HasAnswer() && r.Writes() && server(r.Op) == "" && r.Call <= s.opened[n+1]
}

// narrow removes the lives that cannot have given a reply, and places the appends that the reply then depends on.
func (s *placement) narrow(r *request) {
	sp := s.spans[r.index]
	if r.impossible == nil {
		sp.lo = s.firstNotOver(r, sp)
	}
	for sp.lo <= sp.hi && !s.fits(r, sp.lo) {
		sp.lo++
	}
	for sp.lo < sp.hi && !s.fits(r, sp.hi) {
		sp.hi--
	}
	if sp.lo > sp.hi {
		s.misfit = cmp.Or(s.misfit, r)
		return
	}
	s.spans[r.index] = sp
	s.show(r)
	if sp.lo < sp.hi || r.first == unknown || r.impossible != nil {
		return
	}
	for _, record := range r.Answer.Records {
		if a := s.appends[record.Payload]; len(a) == 1 && a[0].HasAnswer() && !s.mayRepeat(a[0], sp.lo) {
			s.place(a[0], sp.lo)
		}
	}
	for r.F == operation.Append && s.followsAppend(r.first, sp.lo) && s.spareBy(r, sp.lo) == 0 {
		before := s.claimants(r, r.first-1, sp.lo)
		if len(before) != 1 || s.spans[before[0].index] == sp {
			break
		}
		r = before[0]
		s.place(r, sp.lo)
	}
}

// fits reports whether life n may have given a reply.
func (s *placement) fits(r *request, n int) bool {
	switch {
	case r.impossible != nil:
		return true
	case s.isOver(r, n), !s.exists(r, n) && !s.findsNoTopic(r, n), r.misaligned && !s.resets(r, n):
		return false
	case r.F == operation.ListOffsets || r.F == operation.DeleteRecords:
		return s.mayReach(r, r.next, n)
	case r.first == unknown:
		return true
	case r.F == operation.Poll:
		return !slices.ContainsFunc(r.Answer.Records, func(record operation.Record) bool { return !s.mayHold(n, record) })
	}
	for k, payload := range r.Ask.Payloads {
		if s.isTaken(n, r.first+int64(k), payload, r.Ask.Sequence) {
			return false
		}
	}
	return s.mayReach(r, r.first, n)
}

// mayReach reports whether the appends before the reply r may have filled the offsets of life n just below end.
func (s *placement) mayReach(r *request, end int64, n int) bool {
	spare := s.spareBy(r, n)
	for ; spare >= 0 && int64(spare) < end && s.followsAppend(end, n) && s.claimants(r, end-1, n) == nil; end-- {
		spare--
	}
	return spare >= 0
}

// mayHold reports whether life n may have a record. The first life may have records from before the history, and any
// life those of another writer.
func (s *placement) mayHold(n int, record operation.Record) bool {
	at, payload := record.At.Offset, record.Payload
	stores := func(a *request) bool {
		k := at - a.first
		return s.mayRepeat(a, n) || s.spans[a.index].has(n) && (a.first == unknown || 0 <= k && at < a.next && a.Ask.Payloads[k] == payload)
	}
	return !s.isTaken(n, at, payload, nil) && (record.Outside || n == 0 && at < s.base || slices.ContainsFunc(s.appends[payload], stores))
}

// isTaken reports whether life n has another payload at an offset. A retry with the same sequence number gets the same offset.
func (s *placement) isTaken(n int, at int64, payload op.Payload, sequence *op.Sequence) bool {
	return s.hasPlaced(n, at, func(c *request) bool {
		retry := sequence != nil && c.Ask.Sequence != nil && *sequence == *c.Ask.Sequence
		return c.Ask.Payloads[at-c.first] != payload && !retry
	})
}

// hasPlaced reports whether a selected append was acknowledged at an offset, and has only life n.
func (s *placement) hasPlaced(n int, at int64, selects func(*request) bool) bool {
	return slices.ContainsFunc(s.claims[at].between(s.windows[n].from, s.lastPlaced[n]), func(c claim) bool {
		return s.spans[c.index].is(n) && selects(c.request)
	})
}

// followsAppend reports whether a recorded append must have filled the offset before the given one in life n.
func (s *placement) followsAppend(at int64, n int) bool {
	return s.numbered && !s.Rules.Holes && at > 0 && (n > 0 || at > s.base)
}

// claimants returns the appends that may have been acknowledged at an offset of life n, and were sent before the reply r.
func (s *placement) claimants(r *request, at int64, n int) (appends []*request) {
	for _, c := range s.claims[at].between(s.windows[n].from, r.Return) {
		if s.spans[c.index].has(n) {
			appends = append(appends, c.request)
		}
	}
	return appends
}

// spareBy counts the records that life n may have got at any offset before the reply r.
func (s *placement) spareBy(r *request, n int) int {
	if s.spare == nil {
		return math.MaxInt
	}
	return s.stragglers.records[n] + sort.Search(len(s.spare[n]), func(i int) bool { return s.spare[n][i] > r.Return })
}
