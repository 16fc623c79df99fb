package fill

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

const (
	// appendsPerSegment is the least number of appends in a segment, unless the shortest ones fill it sooner.
	appendsPerSegment = 8
	// tailAppends is the number of short appends after the last roll. A log may keep a few messages before its start.
	tailAppends = 8
)

// Segments is a log that the driver has filled, and whose messages a case sees and keeps.
type Segments struct {
	// Rolls holds the first offset of each append that has made the log begin a new file.
	Rolls []int
	// Names stands for the messages in a case: f0, f1 and so on.
	Names []string

	// filling is all bulk. It has no disk if a request has failed, so that each run repeats that failure.
	filling *Filling
	log     []string
}

// Fill returns a log with the given number of segments, of which the last is short. It has fewer if a segment reaches
// the limit, if the log refuses more, or if a request fails.
func (e Examination) Fill(ctx context.Context, d *inject.Directory, segments int) *Segments {
	d.Begin(inject.Setup{})
	t := e.found
	t.ctx, t.dir = ctx, d
	for {
		rolls, size := t.fillSegments(segments, e.limit)
		switch {
		case t.refusesSize(size):
			continue
		case t.refused():
			_ = t.stopAtRefusal() // the verdict counts the segments
		case t.failed():
			d.RestartAdapter(ctx)
			return t.endingWith(size)
		}
		return t.save(rolls)
	}
}

// fillSegments makes one pass, and returns the size of its last append. Each segment has the whole limit.
func (t *filler) fillSegments(segments int, limit fillLimit) (rolls []int, size int) {
	t.Filling = &Filling{byCount: t.byCount, checkpoints: t.checkpoints}
	t.restart()
	total, tail := 0, 0
	for tail < tailAppends && !t.exceeds(limit, total) {
		size = max(min(max(t.segment, total)/appendsPerSegment, t.largest), 1)
		if len(rolls)+1 >= segments {
			size = 1
			tail++
		}
		first := t.offset
		rolled := t.rolls(size)
		if t.failed() {
			break
		}
		t.appends, total = append(t.appends, size), total+size
		if rolled {
			rolls, total, t.fsyncs, t.written = append(rolls, first), 0, 0, 0
		}
	}
	return rolls, size
}

// save makes the current pass durable, and returns it.
func (t *filler) save(rolls []int) *Segments {
	t.send(adapter.Request{Do: adapter.Checkpoint})
	t.dir.AwaitThreads()
	t.sync()
	s := newSegments(*t.Filling, rolls)
	if !t.failed() {
		s.filling.disk = t.dir.Save()
	}
	return s
}

// endingWith returns the current pass with the append that has failed.
func (t *filler) endingWith(size int) *Segments {
	f := *t.Filling
	f.appends = append(slices.Clip(f.appends), max(size, 1))
	return newSegments(f, nil)
}

func newSegments(f Filling, rolls []int) *Segments {
	f.bulk = len(f.appends)
	s := &Segments{Rolls: rolls, filling: &f, log: f.messages()}
	for offset := range s.log {
		s.Names = append(s.Names, judge.FillingName(offset))
	}
	return s
}

// Failed reports whether a request has failed during the filling.
func (s *Segments) Failed() bool { return s.filling.disk == nil }

// BytesFrom returns the length of the messages from an offset on.
func (s *Segments) BytesFrom(offset int) (bytes int) {
	for _, m := range s.log[min(max(offset, 0), len(s.log)):] {
		bytes += len(m)
	}
	return bytes
}

// Fits reports whether the given number of segments like the last full one of s stays within half of the limit for one.
func (e Examination) Fits(s *Segments, segments int) bool {
	from, to := s.Rolls[len(s.Rolls)-2], s.Rolls[len(s.Rolls)-1]
	return segments*(s.BytesFrom(from)-s.BytesFrom(to)) <= e.limit.bytes/2 && segments*(to-from) <= e.limit.messages/2
}

// A naming wraps the driver's disk for one run. It opens the log on some Segments, and gives their messages their names.
type naming struct {
	*inject.Directory
	*Segments
}

// Wrap returns an injector for one run, whose log begins with the segments. If a request of the filling fails, Ask returns
// a *judge.Violation.
func (s *Segments) Wrap(d *inject.Directory) inject.Injector { return naming{d, s} }

func (n naming) Begin(setup inject.Setup) {
	setup.FilledBytes = n.filling.jsonBytes()
	n.Directory.Begin(setup)
}

func (n naming) Ask(ctx context.Context, q adapter.Request, at inject.Aim) (adapter.Reply, inject.Observation, error) {
	if q.Do == adapter.Create {
		reply, err := n.create(ctx, q.Suite)
		return reply, inject.Observation{Transcript: n.Transcript()}, err
	}
	reply, seen, err := n.Directory.Ask(ctx, n.filling.renumbered(q), at)
	if v := reply.View; v != nil && v.Start != nil {
		reply.View = new(*v)
		reply.View.Messages = n.named(*v.Start, v.Messages)
	}
	if q.Do == adapter.Read {
		reply.Messages = n.named(*q.From, reply.Messages)
	} else {
		reply.Messages = nil // an adapter may repeat the view there
	}
	return reply, seen, err
}

func (n naming) create(ctx context.Context, suite string) (adapter.Reply, error) {
	w := writer{dir: n.Directory, ctx: ctx, suite: suite, Filling: n.filling}
	w.writeBulk()
	if n.Failed() {
		w.send(adapter.Request{Do: adapter.Checkpoint})
	}
	switch {
	case w.err != nil:
		return w.reply, w.err
	case w.failed():
		symptom := fmt.Sprintf("the request %s fails", w.latest)
		return w.reply, &judge.Violation{Guarantee: vectors.Opens, Symptom: symptom, Expected: "ok", Found: client.ResultText(w.reply)}
	case n.Failed():
		return w.reply, &client.UndecidedError{Cause: "a request has failed while the driver filled the log, but not when it was repeated"}
	}
	return w.reply, nil
}

// named returns the messages from an offset on, with names for those of the filling. It compares them from both ends, so
// that those after a gap get theirs too. It shortens any other, which the report would otherwise have to keep.
func (n naming) named(from int, messages []string) []string {
	names := slices.Clone(messages)
	first, last := 0, len(messages)
	for last > 0 && inject.IsOfCase(messages[last-1]) {
		last--
	}
	for offset := len(n.log) - 1; last > 0 && offset >= 0 && messages[last-1] == n.log[offset]; offset-- {
		last--
		names[last] = n.Names[offset]
	}
	for ; first < last && from >= 0 && from+first < len(n.log) && messages[first] == n.log[from+first]; first++ {
		names[first] = n.Names[from+first]
	}
	for i := first; i < last; i++ {
		names[i] = strings.Clone(excerpt.Value(names[i]))
	}
	return names
}
