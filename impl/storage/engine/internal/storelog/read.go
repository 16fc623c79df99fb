package storelog

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

const (
	// readBytes is the size of one Read of the store.
	readBytes = 1 << 20
	// maxLookups is the number of look-ups that run at a time.
	maxLookups = 8
	// resultTicks is how long an uncollected result is kept; its caller may have given up.
	resultTicks = 50
)

// lookups tracks the store reads that run in the background. A caller gets engine.ErrPending and
// asks again later. Callers with the same query share one read.
//
// A failed read is reported only if a caller asks for its result. That hides a harmless failure: a
// read can find batches missing because they were deleted while it ran. The start offset has then
// moved past them, so no caller repeats that query.
type lookups struct {
	all     []*lookup
	running int
}

// query is a read of count records, or, if count is 0, a search for a timestamp.
type query struct {
	from            op.Offset
	count, maxBytes int
	ts              op.Timestamp
}

type lookup struct {
	query
	done    bool
	expires int64
	// The result.
	records []op.Record
	batch   segment.Batch
	err     error
}

func (q *lookups) expire(now int64) {
	q.all = slices.DeleteFunc(q.all, func(x *lookup) bool { return x.done && x.expires <= now })
}

// lookUp runs a database read without blocking; q identifies the read, and the callback performs it.
// The first call starts the callback in the background, if there is capacity. Calls with the same q
// return engine.ErrPending until the result is ready.
func (l *Log) lookUp(q query, do func(context.Context, *lookup) error) (*lookup, error) {
	all := &l.lookups
	for _, x := range all.all {
		if x.query == q {
			if !x.done {
				return nil, engine.ErrPending
			}
			x.expires = l.now
			return x, x.err
		}
	}
	if all.running < maxLookups {
		x := &lookup{query: q}
		all.all, all.running = append(all.all, x), all.running+1
		l.background(func(ctx context.Context) error { return do(ctx, x) }, func(err error) error {
			x.done, x.err, x.expires = true, err, l.now+resultTicks
			all.running--
			return nil
		})
	}
	return nil, engine.ErrPending
}

// ReadBytes returns at most max records with offsets in [from, limit). Unless maxBytes is 0, it
// stops after the record that brings their total size to maxBytes or more. It reads only what the
// store has committed.
func (l *Log) ReadBytes(from, limit op.Offset, max, maxBytes int) ([]op.Record, error) {
	count := int(min(op.Offset(max), limit-from))
	switch {
	case count <= 0:
		return nil, nil
	case from+op.Offset(count) <= l.stored.End:
	case l.writer.outage != nil:
		return nil, l.writer.outage
	default:
		return nil, engine.ErrPending
	}
	x, err := l.lookUp(query{from: from, count: count, maxBytes: maxBytes}, func(ctx context.Context, x *lookup) error {
		page := segment.Page{From: from, Max: count, MaxBytes: maxBytes}
		err := l.fill(ctx, &page, from+op.Offset(count))
		x.records = page.Records
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.Clone(x.records), nil
}

// ReadNow returns at most max records, beginning at the given offset. It blocks until the database
// has answered, instead of returning engine.ErrPending.
func (l *Log) ReadNow(from op.Offset, max int) ([]op.Record, error) {
	page := segment.Page{From: from, Max: int(min(op.Offset(max), l.applied.End-from))}
	to := min(from+op.Offset(page.Max), l.bufferBase())
	if err := l.wait(func(ctx context.Context) error { return l.fill(ctx, &page, to) }); err != nil {
		return nil, err
	}
	for _, c := range l.buffer {
		if c.batch != nil && !page.Full() {
			page.Add(c.batch)
		}
	}
	return page.Records, nil
}

// bufferBase returns the offset of the first record that is still buffered in memory, or the end
// offset if there is none. All records below it are committed to the database.
func (l *Log) bufferBase() op.Offset {
	for _, c := range l.buffer {
		if c.batch != nil {
			return c.batch.Base()
		}
	}
	return l.applied.End
}

// FirstAt finds the first record with a timestamp of at least ts, among those from start up
// to limit, which is the end of the log.
func (l *Log) FirstAt(ts op.Timestamp, start, limit op.Offset) (op.Offset, op.Timestamp, bool, error) {
	if start == limit || ts > l.applied.Timestamp {
		return 0, 0, false, nil
	}
	if l.fenced() && (l.stored.End <= start || l.stored.Timestamp < ts) {
		for _, c := range l.buffer {
			if b := c.batch; b != nil && b.End() > start && b.Timestamp() >= ts {
				return max(b.Base(), start), b.Timestamp(), true, nil
			}
		}
	}
	x, err := l.lookUp(query{from: start, ts: ts}, func(ctx context.Context, x *lookup) (err error) {
		x.batch, err = l.find(ctx, start, ts)
		return err
	})
	if err != nil {
		return 0, 0, false, err
	}
	return max(x.batch.Base(), start), x.batch.Timestamp(), true, nil
}

// find returns the first batch, at or after offset from, whose timestamp is at least ts. Such a
// batch must exist. find also checks that the preceding record is present and older than ts, because
// a store that had lost the right batch would silently return a later one.
func (l *Log) find(ctx context.Context, from op.Offset, ts op.Timestamp) (segment.Batch, error) {
	row, found, err := l.o.Store.Find(ctx, l.name, from, ts)
	if err != nil {
		return segment.Batch{}, err
	}
	wrong := fmt.Errorf("%w: log %s has lost the first record at or after offset %d and timestamp %d", corrupt.ErrCorrupt, l.name, from, ts)
	if !found || row.End <= from || row.Timestamp < ts {
		return segment.Batch{}, wrong
	}
	b, err := l.decode(&row)
	if err != nil || row.Base <= from {
		return b, err
	}
	earlier := false
	err = l.scan(ctx, row.Base-1, row.Base, func(before *segment.Batch) bool {
		earlier = before.Timestamp() >= ts
		return false
	})
	if err == nil && earlier {
		err = wrong
	}
	return b, err
}

// Check verifies the stored state and every batch from the start offset on. It blocks on the store.
func (l *Log) Check() (more bool, err error) {
	var state store.State
	err = l.wait(func(ctx context.Context) (err error) {
		state, err = l.load(ctx)
		return err
	})
	for next := l.applied.Start; err == nil && next < state.End; {
		err = l.wait(func(ctx context.Context) error { // each scan of readBytes has its own deadline
			size := 0
			return l.scan(ctx, next, state.End, func(b *segment.Batch) bool {
				next, size = b.End(), size+len(b.Bytes())
				return size < readBytes
			})
		})
	}
	return false, err
}

// fill reads records from the database into the result buffer, starting at page.From. It stops when
// the buffer is full or at the given end offset, which is exclusive.
func (l *Log) fill(ctx context.Context, page *segment.Page, to op.Offset) error {
	return l.scan(ctx, page.From, to, func(b *segment.Batch) bool {
		page.Add(b)
		return !page.Full()
	})
}

// scan calls visit for each stored batch that holds offsets in [from, to), until visit returns
// false. It verifies that the batches are intact and contiguous.
func (l *Log) scan(ctx context.Context, from, to op.Offset, visit func(*segment.Batch) bool) error {
	for next := from; next < to; {
		rows, err := l.o.Store.Read(ctx, l.name, next, to, readBytes)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return l.gap(next)
		}
		for i := 0; i < len(rows) && next < to; i++ {
			row := &rows[i]
			if row.Base > next || row.End <= next || row.Base < next && next > from {
				return l.gap(next)
			}
			b, err := l.decode(row)
			if err != nil || !visit(&b) {
				return err
			}
			next = row.End
		}
	}
	return nil
}

func (l *Log) gap(o op.Offset) error {
	return fmt.Errorf("%w: log %s has lost the record at offset %d", corrupt.ErrCorrupt, l.name, o)
}

// decode verifies a batch's checksum, and that its offsets and timestamp match the store's index.
func (l *Log) decode(row *store.Batch) (segment.Batch, error) {
	b, err := segment.DecodeBatch("log "+l.name, l.seed, row.Data)
	if err != nil {
		return b, fmt.Errorf("batch at offset %d: %w", row.Base, err)
	}
	if b.Base() != row.Base || b.End() != row.End || b.Timestamp() != row.Timestamp {
		return b, fmt.Errorf("%w: log %s lists offsets %d to %d with timestamp %d, but the batch has offsets %d to %d with timestamp %d",
			corrupt.ErrCorrupt, l.name, row.Base, row.End, row.Timestamp, b.Base(), b.End(), b.Timestamp())
	}
	return b, nil
}
