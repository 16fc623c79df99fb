package fill

import (
	"context"
	"fmt"
	"path"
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
	// files holds the number of paths that each segment has, by their extension.
	files map[string]int
}

// A roll is an append that has made the log begin a new file.
type roll struct {
	offset int      // of its first message
	paths  []string // the log's files after it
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
func (t *filler) fillSegments(segments int, limit fillLimit) (rolls []roll, size int) {
	t.Filling = &Filling{byCount: t.byCount, checkpoints: t.checkpoints}
	t.restart()
	total, tail := 0, 0
	for tail < tailAppends && !t.exceeds(limit, total) {
		size = max(min(max(t.segment, total)/appendsPerSegment, t.largest), 1)
		if len(rolls)+1 >= segments {
			size = 1
			tail++
		} else if t.byCount && len(rolls) == 0 && total < t.nearlyFull+fineMessages {
			size = max(min(size, t.nearlyFull-total), 1) // the first segment must not end within a batch
		}
		first := t.offset
		rolled := t.rolls(size)
		if t.failed() {
			break
		}
		t.appends, total = append(t.appends, size), total+size
		if rolled {
			rolls, total, t.fsyncs, t.written = append(rolls, roll{first, t.paths}), 0, 0, 0
		}
	}
	return rolls, size
}

// save makes the current pass durable, and returns it.
func (t *filler) save(rolls []roll) *Segments {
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

func newSegments(f Filling, rolls []roll) *Segments {
	f.bulk = len(f.appends)
	s := &Segments{filling: &f, log: f.messages()}
	for _, r := range rolls {
		s.Rolls = append(s.Rolls, r.offset)
	}
	if n := len(rolls); n > 1 {
		s.files = byExtension(rolls[n-1].paths)
		for extension, before := range byExtension(rolls[n-2].paths) {
			s.files[extension] -= before
		}
	}
	for offset := range s.log {
		s.Names = append(s.Names, judge.FillingName(offset))
	}
	return s
}

func byExtension(paths []string) map[string]int {
	count := map[string]int{}
	for _, p := range paths {
		count[path.Ext(inject.FilePattern(p))]++
	}
	return count
}

// Count returns the number of segments that some paths make up. A segment may have an index, or be a directory.
func (s *Segments) Count(paths []string) (segments int) {
	for extension, count := range byExtension(paths) {
		segments = max(segments, count/max(s.files[extension], 1))
	}
	return segments
}

// Refill returns further appends that make the log roll again, with names for their messages. They have the sizes of those
// from the first roll to the second.
func (s *Segments) Refill() (batches [][]string) {
	offset, next := 0, len(s.log)
	for _, size := range s.filling.appends {
		count, _ := s.filling.shape(size)
		if s.Rolls[0] <= offset && offset <= s.Rolls[1] {
			batch := make([]string, count)
			for i := range batch {
				batch[i] = judge.FillingName(next + i)
			}
			batches, next = append(batches, batch), next+count
		}
		offset += count
	}
	return batches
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
	// sent holds the messages by their offsets, with those of a Refill, and names their names.
	sent, names []string
}

// Wrap returns an injector for one run, whose log begins with the segments. If a request of the filling fails, Ask returns
// a *judge.Violation.
func (s *Segments) Wrap(d *inject.Directory) inject.Injector {
	return &naming{d, s, slices.Clip(s.log), slices.Clip(s.Names)}
}

func (n *naming) Begin(setup inject.Setup) {
	setup.FilledBytes = n.filling.jsonBytes()
	n.Directory.Begin(setup)
}

func (n *naming) Ask(ctx context.Context, q adapter.Request, at inject.Aim) (adapter.Reply, inject.Observation, error) {
	if q.Do == adapter.Create {
		reply, err := n.create(ctx, q.Suite)
		return reply, inject.Observation{Transcript: n.Transcript()}, err
	}
	if o := q.Op; o != nil && len(o.Messages) > 0 && o.Messages[0] == judge.FillingName(len(n.sent)) {
		q.Op = n.refill(*o)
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

// refill returns an append of a Refill with its messages in the place of their names.
func (n *naming) refill(o adapter.Op) *adapter.Op {
	first, names := len(n.sent), o.Messages
	o.Messages = make([]string, len(names))
	for i := range names {
		model := n.log[n.Rolls[0]+first+i-len(n.log)]
		o.Messages[i] = message(first+i, len(model))
	}
	n.sent, n.names = append(n.sent, o.Messages...), append(n.names, names...)
	return &o
}

func (n *naming) create(ctx context.Context, suite string) (adapter.Reply, error) {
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
		return w.reply, client.PrefillFailed.Because("a request has failed while the driver filled the log, but not when it was repeated")
	}
	return w.reply, nil
}

// named returns the messages from an offset on, with names for those of the filling. It compares them from both ends, so
// that those after a gap get theirs too. It shortens any other, which the report would otherwise have to keep.
func (n *naming) named(from int, messages []string) []string {
	names := slices.Clone(messages)
	first, last := 0, len(messages)
	for last > 0 && inject.IsOfCase(messages[last-1]) {
		last--
	}
	for ; first < last && from >= 0 && from+first < len(n.sent) && messages[first] == n.sent[from+first]; first++ {
		names[first] = n.names[from+first]
	}
	for offset := len(n.sent) - 1; last > first && offset >= 0 && messages[last-1] == n.sent[offset]; offset-- {
		last--
		names[last] = n.names[offset]
	}
	for i := first; i < last; i++ {
		names[i] = strings.Clone(excerpt.Value(names[i]))
	}
	return names
}
