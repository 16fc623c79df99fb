package slatedb

import (
	"context"
	"encoding/binary"
	"errors"
	"time"
)

// compactionPoll is the interval at which Compact checks whether its compaction has finished.
const compactionPoll = time.Second

// Stopped returns a Closed or a Fenced error if the database has stopped working, and otherwise nil.
func (db *DB) Stopped() error {
	return db.use(func(o object) error {
		var s status
		result := exported[func(uint64, *status) buffer](o.method("status"))(o.ref(), &s)
		if err := s.err(); err != nil {
			return err
		}
		d := decoder(result.lift())
		d.take(8) // the durable sequence number
		switch {
		case !d.bool():
			return nil
		case d.int() == reasonFenced:
			return &Error{Kind: Fenced, Message: "another writer has opened the database"}
		}
		return &Error{Kind: Closed, Message: "the database has stopped"}
	})
}

// FlushMemtable moves all earlier writes into tables, so that the write-ahead log does not need them.
func (db *DB) FlushMemtable(ctx context.Context) error {
	const memtable = 1
	return db.use(func(o object) error {
		return o.startWith("flush_with_options", binary.BigEndian.AppendUint32(nil, memtable)).done(ctx)
	})
}

// TableBytes returns the size of the tables that the database uses.
func TableBytes(ctx context.Context, at Location) (bytes int64, err error) {
	err = withAdmin(at, func(admin object) error {
		t, err := readTree(ctx, admin)
		bytes = t.bytes
		return err
	})
	return bytes, err
}

// Compact has the database's writer merge all tables into one sorted run, which drops deleted
// entries, and waits until it has. It fails if another compaction takes one of the tables first.
func Compact(ctx context.Context, at Location) error {
	const tiered, completed, failed, none = 1, 4, 5, 0
	return withAdmin(at, func(admin object) error {
		t, err := readTree(ctx, admin)
		if err != nil || t.count == 0 {
			return err
		}
		spec := appendBytes(binary.BigEndian.AppendUint32(nil, tiered), nil) // the only segment
		spec = append(binary.BigEndian.AppendUint32(spec, uint32(t.count)), t.sources...)
		d, err := admin.startWith("submit_compaction", binary.BigEndian.AppendUint32(spec, t.oldestRun)).decoder(ctx)
		if err != nil {
			return err
		}
		id, read := d.bytes(), exported[func(uint64, buffer, buffer) future](admin.method("read_compaction"))
		for {
			select {
			case <-time.After(compactionPoll):
			case <-ctx.Done():
				return ctx.Err()
			}
			if d, err = read(admin.ref(), lower(id), lower([]byte{none})).decoder(ctx); err != nil {
				return err
			}
			if !d.bool() {
				return errors.New("slatedb: the outcome of the compaction is no longer recorded")
			}
			switch d.compactionStatus() {
			case completed:
				return nil
			case failed:
				return errors.New("slatedb: the compaction failed")
			}
		}
	})
}

func withAdmin(at Location, use func(admin object) error) error {
	builder, err := newBuilder("adminbuilder", at)
	if err != nil {
		return err
	}
	defer builder.free()
	var s status
	handle := exported[func(uint64, *status) uint64](builder.method("build"))(builder.ref(), &s)
	admin, err := own("admin", handle, s.err())
	if err != nil {
		return err
	}
	defer admin.free()
	return use(admin)
}

// The numbers with which SlateDB's enum SourceId says whether an input of a compaction is a sorted
// run or a single table.
const sourceRun, sourceTable = 1, 2

// tree summarizes the tables of the database's LSM tree, as SlateDB's latest manifest lists them.
type tree struct {
	sources   []byte // the serialized IDs of the level-0 tables and sorted runs, newest first
	count     int
	oldestRun uint32
	bytes     int64
}

func readTree(ctx context.Context, admin object) (t tree, err error) {
	const latest = 0
	d, err := admin.startWith("read_manifest", []byte{latest}).decoder(ctx)
	if err != nil || !d.bool() {
		return t, err
	}
	d.take(24) // the manifest's ID and two epochs
	if d.int() > 0 {
		return t, errors.New("slatedb: the database is a clone")
	}
	d.take(1) // initialized
	d.skipOptionalBytes()
	d.skipOptionalBytes() // the last compacted view and table
	for range d.int() {
		id, bytes := d.tableView()
		t.sources = appendBytes(binary.BigEndian.AppendUint32(t.sources, sourceTable), id)
		t.count, t.bytes = t.count+1, t.bytes+bytes
	}
	for range d.int() {
		t.oldestRun = uint32(d.int())
		for range d.int() {
			d.tableView()
		}
		t.sources = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(t.sources, sourceRun), t.oldestRun)
		t.count, t.bytes = t.count+1, t.bytes+d.int64()
	}
	return t, nil
}

// tableView decodes SlateDB's serialized SsTableView, and returns its ID and the table's size.
func (d *decoder) tableView() (id []byte, bytes int64) {
	id = d.bytes()
	d.bytes() // the ID of the table
	d.skipOptionalBytes()
	d.skipOptionalBytes() // its first and last key
	d.take(32)            // the positions of its index and filter
	if d.bool() {
		d.take(4) // compression
	}
	d.take(4 + 16 + 4 + 8) // type, position of the statistics, filter format, size
	if d.bool() {
		for range 2 { // the bounds of the visible range
			d.skipOptionalBytes()
			d.take(1)
		}
	}
	return id, d.int64()
}

// compactionStatus decodes SlateDB's serialized Compaction record, of the tiered variant, as far as
// its status field, and returns that status.
func (d *decoder) compactionStatus() int {
	d.bytes() // ID
	d.take(4) // the variant
	d.bytes() // segment
	for range d.int() {
		if d.int() == sourceRun {
			d.take(4)
		} else {
			d.bytes()
		}
	}
	d.take(4 + 8) // destination, bytes processed
	return d.int()
}

func (d *decoder) int64() int64 { return int64(binary.BigEndian.Uint64(d.take(8))) }

func (d *decoder) skipOptionalBytes() {
	if d.bool() {
		d.bytes()
	}
}
