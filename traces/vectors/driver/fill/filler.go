package fill

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
)

// DefaultSegmentLimit is the size in bytes of the largest segment that the driver fills, unless Options name another.
const DefaultSegmentLimit = 256 << 20

const (
	// maxShortMessages is the number of short messages in the largest segment that the cases fill by themselves.
	maxShortMessages = 8
	// maxBatchMessages is small enough for a log that rolls by the number of its batches.
	maxBatchMessages = 256

	// refinement is the ratio between the appends of one pass and those of the next.
	refinement = 16
	// fineBytes and fineMessages are the largest appends that may follow the bulk. Each view has them.
	fineBytes, fineMessages = 4096, 8
	// maxFineAppends bounds a pass after the bulk.
	maxFineAppends = 16 * refinement
	// maxFirstAppends bounds the first of those passes, which must not fill another segment.
	maxFirstAppends = 32
)

// A fillLimit ends the search for a roll. fsyncs and written bound the work of a log that syncs each message, or that
// rewrites its file.
type fillLimit struct{ bytes, messages, fsyncs, written int }

func newFillLimit(segmentBytes int) fillLimit {
	return fillLimit{segmentBytes, segmentBytes >> 10, max(segmentBytes>>14, 1<<10), max(4*segmentBytes, 16<<20)}
}

// A filler finds the filling of a log. Each of its passes repeats the appends so far, and adds smaller ones until the log
// rolls.
type filler struct {
	writer
	paths []string // the log's files
	// largest is the size of the largest append that the log has not refused, and segment the sum of those before its first roll.
	largest, segment int
	// nearlyFull is the sum of the appends that have not yet rolled in the finest pass over the first segment.
	nearlyFull int
	// unrolled holds the logs at the end of the passes that have found no roll within the whole limit.
	unrolled []*Segments
	// failing is the pass that a failed request has ended, or nil.
	failing *Segments
	// refusal is the reply with which the log has refused an append of a size that it had taken before, or "".
	refusal string
	// The work of the current pass.
	fsyncs, written int
}

var (
	errSmallSegments = errors.New("short messages fill a segment")
	errNeedsLarger   = errors.New("no small segment has rolled")
	// errNoRoll wraps the limit that a pass has reached.
	errNoRoll = errors.New("the log has begun no new file")
)

// find returns the fullest filling of a log, or an error that says why it has found none.
func (t *filler) find(segmentLimit int, onlySmall bool) (*Filling, error) {
	limit := newFillLimit(segmentLimit)
	small := limit
	small.bytes /= 64
	small.messages /= 64
	var withLong error
	// Small segments come first, because a log that rolls by count would also do so after many large messages.
	for _, within := range []fillLimit{small, limit} {
		if onlySmall && within == limit {
			return nil, errNeedsLarger
		}
		for _, byCount := range []bool{false, true} {
			bulk, size, err := t.findBulk(byCount, within)
			if err == nil {
				return t.complete(bulk, size)
			} else if !errors.Is(err, errNoRoll) {
				return nil, err
			}
			if !byCount {
				withLong = err
			}
			if within == limit {
				t.unrolled = append(t.unrolled, t.save(nil))
			}
		}
	}
	if t.refusal != "" {
		return nil, fmt.Errorf("%w, and %s; it has refused a further append (%s)", withLong, t.reached(), t.refusal)
	}
	return nil, fmt.Errorf("%w, and %s; --segment-limit raises these limits", withLong, t.reached())
}

// findBulk returns the appends that nearly fill a segment, and a size of which a few more fill it.
func (t *filler) findBulk(byCount bool, limit fillLimit) (_ *Filling, size int, _ error) {
	t.Filling = &Filling{byCount: byCount, checkpoints: !t.dir.Declared().Has(adapter.DurableAppends)}
	largest, fine := inject.MaxMessageBytes, fineBytes
	if byCount {
		largest, fine = maxBatchMessages, fineMessages
	}
	t.largest = largest
	for {
		size, err := t.grow(min(largest, t.largest), limit)
		switch {
		case t.refusesSize(size):
			continue
		case t.refused():
			return nil, 0, t.stopAtRefusal()
		case t.failed():
			t.failing = t.endingWith(size)
			return nil, 0, err
		case err != nil:
			return nil, 0, err
		}
		t.segment, t.nearlyFull = max(t.segment, t.total()+size), t.total()
		switch {
		case len(t.appends) < maxShortMessages && min(largest, t.largest) > fine && size == 1:
			return nil, 0, errSmallSegments
		case size <= fine:
			return t.Without(2 * size), size, nil // the deletion needs room
		}
		t.Filling, largest = t.Without(size), size/refinement
	}
}

// refused reports whether the log has answered an append with a result other than ok. An exit is no answer.
func (t *filler) refused() bool {
	return t.err == nil && t.reply.Result != adapter.OK && t.latest == adapter.Apply && len(t.appends) > 0
}

// stopAtRefusal repeats the pass without the append that a log at its capacity has refused, and may have stored in part.
func (t *filler) stopAtRefusal() error {
	t.refusal = client.ResultText(t.reply)
	t.dir.RestartAdapter(t.ctx)
	t.restart()
	return fmt.Errorf("%w %s", errNoRoll, t.reached())
}

// refusesSize reports whether the log has refused an append that is larger than all before it. Later appends then stay
// below that size.
func (t *filler) refusesSize(size int) bool {
	if !t.refused() || size <= slices.Max(t.appends) {
		return false
	}
	t.largest = slices.Max(t.appends)
	t.dir.RestartAdapter(t.ctx)
	return true
}

// total returns the sum of the sizes of the appends so far.
func (t *filler) total() (total int) {
	for _, size := range t.appends {
		total += size
	}
	return total
}

// grow makes a pass with appends of rising size, and returns the size of the one that has rolled or failed.
func (t *filler) grow(largest int, limit fillLimit) (size int, _ error) {
	t.restart()
	total := t.total()
	for !t.exceeds(limit, total) {
		size = max(min(total/2, largest), 1)
		if total < maxShortMessages {
			size = 1
		}
		rolled := t.try(size)
		if rolled || t.failed() {
			return size, t.failure()
		}
		total += size
	}
	return 0, fmt.Errorf("%w %s", errNoRoll, t.reached())
}

// exceeds reports whether a pass must end. A segment of the limit's size rolls only with a later append.
func (t *filler) exceeds(limit fillLimit, total int) bool {
	most := limit.bytes + min(limit.bytes, 3*inject.MaxMessageBytes)
	if t.byCount {
		most = limit.messages + min(limit.messages, 3*maxBatchMessages)
	}
	return total > max(most, maxShortMessages) || t.fsyncs > limit.fsyncs || t.written > limit.written
}

// reached says how far the current pass has got.
func (t *filler) reached() string {
	messages, bytes := t.measure(t.appends)
	if t.byCount {
		return fmt.Sprintf("none within %d short ones", messages)
	}
	return fmt.Sprintf("within %s of long messages", humanize.IBytes(uint64(bytes)))
}

// complete adds the appends that follow the bulk. A deletion keeps the views small, and a saved disk spares each run the
// bulk. But a log may begin a new file at either, or rewrite the full one, so the filling may have to do without.
func (t *filler) complete(bulk *Filling, size int) (*Filling, error) {
	bulk.bulk = len(bulk.appends)
	var err error
	for _, deletes := range []bool{true, false} {
		if deletes && (t.suite != vectors.DeleteRecordsSuite || bulk.End() < 2) {
			continue
		}
		for _, saves := range []bool{true, false} {
			t.Filling = new(*bulk)
			t.deletes = deletes
			if saves {
				t.saveBulk()
			}
			if saves && t.failed() {
				continue
			}
			if err = t.refine(max(size/2, 1)); err != nil {
				continue
			}
			if !saves {
				t.sample = t.dir.Save()
			}
			return t.Filling, nil
		}
	}
	return nil, err
}

// saveBulk sets the disk of the filling.
func (t *filler) saveBulk() {
	t.writeBulk()
	if start := t.reply.Start; t.deletes && start != nil {
		t.minStart = min(max(*start, 0), t.maxStart())
	}
	t.send(adapter.Request{Do: adapter.Checkpoint})
	t.sync()
	if !t.failed() {
		t.disk = t.dir.Save()
	}
}

// refine makes passes with ever smaller appends, until the shortest one rolls.
func (t *filler) refine(size int) error {
	for first := true; ; first = false {
		t.restart()
		before := len(t.appends)
		for !t.try(size) {
			if t.failed() {
				return t.failure()
			} else if made := len(t.appends) - before; made == maxFineAppends || first && made == maxFirstAppends {
				return errors.New("the log has begun a new file, but not again after the same appends; it may roll by time")
			}
		}
		switch {
		case first && len(t.appends) == before:
			return errors.New("the log begins a new file at no fixed size or count")
		case size == 1:
			return nil
		}
		t.Filling = t.Without(size)
		size /= refinement
		if size < refinement {
			size = 1
		}
	}
}

// restart begins a pass.
func (t *filler) restart() {
	t.fsyncs, t.written = 0, 0
	t.writeBulk()
	t.append(t.appends[t.bulk:]...)
	if !t.failed() {
		t.dir.AwaitThreads()
		t.paths = t.dir.Disk().Paths()
	}
}

// try makes one more append, and reports whether it has created a file. Otherwise it joins the filling, unless it fails.
func (t *filler) try(size int) (rolled bool) {
	if t.rolls(size) {
		t.reply, t.err = adapter.Reply{Result: adapter.OK}, nil // the cases show whether the roll fails
		return true
	}
	if !t.failed() {
		t.appends = append(t.appends, size)
	}
	return false
}

// rolls sends an append, and reports whether it has created a file.
func (t *filler) rolls(size int) bool {
	if t.failed() {
		return false
	}
	t.dir.Observe(t.count, func() { t.append(size) })
	before := t.paths
	t.paths = t.dir.Disk().Paths()
	// A log may create its first segment with its first append.
	return len(t.appends) > 0 && len(inject.NewPaths(before, t.paths)) > 0
}

// count adds a call to the work of the pass.
func (t *filler) count(c powerfs.Call) {
	t.written += c.Bytes
	if c.Kind == powerfs.Fsync {
		t.fsyncs++
	}
}

// failure describes the request that has failed, or returns nil.
func (t *filler) failure() error {
	if !t.failed() {
		return nil
	}
	_, bytes := t.measure(t.appends)
	return fmt.Errorf("a request has failed after %s of messages: %w", humanize.IBytes(uint64(bytes)), cmp.Or(t.err, errors.New(client.ResultText(t.reply))))
}
