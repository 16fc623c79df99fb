// Package slatedb is a thin binding to SlateDB, an LSM tree on object storage.
//
// It calls the UniFFI C interface of the native library that SlateDB's authors
// publish in their Python wheel, through purego, so it needs neither cgo nor
// Python. Every native object is freed before the function that created it
// returns, except a database, which Close frees.
package slatedb

import (
	"context"
	"encoding/binary"
	"sync"
)

// Location says where a database is stored.
type Location struct {
	// Dir is an existing local directory. It is empty for S3.
	Dir string
	// S3 holds the configuration keys of the object_store crate's S3 builder.
	// Without static credentials, that builder would ask the instance metadata service.
	S3 map[string]string
	// Path is the prefix of the database's objects.
	Path string
}

// Entry is a key with its value.
type Entry struct{ Key, Value []byte }

// DB is an open database. It is safe for concurrent use.
type DB struct {
	mu     sync.RWMutex // held for reading during each call
	object object       // zero after Close
}

// Open opens or creates a database, and fences its previous writer. The settings
// map dotted names of SlateDB's Settings to JSON values.
func Open(ctx context.Context, at Location, settings map[string]string) (*DB, error) {
	builder, err := newBuilder("dbbuilder", at)
	if err != nil {
		return nil, err
	}
	defer builder.free()

	var s status
	handle := exported[func(*status) uint64]("constructor_settings_default")(&s)
	native, err := own("settings", handle, s.err())
	if err != nil {
		return nil, err
	}
	defer native.free()
	for name, value := range settings {
		if err := native.call2("set", []byte(name), []byte(value)); err != nil {
			return nil, err
		}
	}
	exported[func(uint64, uint64, *status)](builder.method("with_settings"))(builder.ref(), native.ref(), &s)
	if err := s.err(); err != nil {
		return nil, err
	}
	return build(ctx, builder, "db")
}

// OpenReader opens an existing database for Get and Scan. It writes nothing and
// does not fence the writer.
func OpenReader(ctx context.Context, at Location) (*DB, error) {
	const followLatest = 3
	builder, err := newBuilder("dbreaderbuilder", at)
	if err != nil {
		return nil, err
	}
	defer builder.free()
	if err := builder.call("with_reader_mode", binary.BigEndian.AppendUint32(nil, followLatest)); err != nil {
		return nil, err
	}
	return build(ctx, builder, "dbreader")
}

// Get returns the value of a key, and whether it exists.
func (db *DB) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = db.use(func(o object) error {
		d, err := o.startWith("get", appendBytes(nil, key)).decoder(ctx)
		if found = err == nil && d.bool(); found {
			value = d.bytes()
		}
		return err
	})
	return value, found, err
}

// Scan passes the entries with from ≤ key < to, in order, to visit until it
// returns false. It requires from < to, and reads page entries at a time.
func (db *DB) Scan(ctx context.Context, from, to []byte, page int, visit func(Entry) bool) error {
	const some, inclusive, exclusive = 1, 1, 0
	bounds := append(appendBytes([]byte{some}, from), inclusive)
	bounds = append(appendBytes(append(bounds, some), to), exclusive)
	return db.use(func(o object) error {
		scan := exported[func(uint64, buffer, buffer) future](o.method("scan_with_options"))
		iterator, err := scan(o.ref(), lower(bounds), lower(scanOptions(page))).object(ctx, "dbiterator")
		if err != nil {
			return err
		}
		defer iterator.free()
		next := exported[func(uint64, uint32) future](iterator.method("next_batch"))
		for {
			d, err := next(iterator.ref(), uint32(page)).decoder(ctx)
			if err != nil {
				return err
			}
			n := d.int()
			for range n {
				entry := Entry{Key: d.bytes(), Value: d.bytes()}
				d.take(16) // sequence number and creation time
				if d.bool() {
					d.take(8) // expiry time
				}
				if !visit(entry) {
					return nil
				}
			}
			if n < page {
				return nil
			}
		}
	})
}

// scanOptions serializes the options of a scan. By default SlateDB fetches each
// block of 4 KiB with a request of its own.
func scanOptions(page int) []byte {
	const includeUnflushed, no, none, fetchTasks, readAheadPerEntry = 2, 0, 0, 1, 8 << 10
	b := append(binary.BigEndian.AppendUint32(nil, includeUnflushed), no)            // no dirty reads
	b = append(binary.BigEndian.AppendUint64(b, uint64(page)*readAheadPerEntry), no) // no caching of blocks
	return append(binary.BigEndian.AppendUint64(b, fetchTasks), none, none, none)    // order, filter, tracing
}

// Write atomically deletes keys and then puts entries. The change is visible at
// once, and reaches the object store with the next flush.
func (db *DB) Write(ctx context.Context, deletes [][]byte, puts []Entry) error {
	return db.use(func(o object) error {
		var s status
		handle := exported[func(*status) uint64]("constructor_writebatch_new")(&s)
		batch, err := own("writebatch", handle, s.err())
		if err != nil {
			return err
		}
		defer batch.free()
		for _, key := range deletes {
			if err := batch.call("delete", appendBytes(nil, key)); err != nil {
				return err
			}
		}
		for _, e := range puts {
			if err := batch.call2("put", appendBytes(nil, e.Key), appendBytes(nil, e.Value)); err != nil {
				return err
			}
		}
		write := exported[func(uint64, uint64) future](o.method("write"))
		written, err := write(o.ref(), batch.ref()).object(ctx, "writehandle")
		if err == nil {
			written.free()
		}
		return err
	})
}

// Flush returns when all earlier writes are in the object store.
func (db *DB) Flush(ctx context.Context) error {
	return db.use(func(o object) error { return o.start("flush").done(ctx) })
}

// Close waits for calls in progress, shuts the database down and frees it.
func (db *DB) Close(ctx context.Context) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.object == (object{}) {
		return nil
	}
	err := db.object.start("shutdown").done(ctx)
	db.object.free()
	db.object = object{}
	return err
}

// use runs call on the native database object, and keeps Close from freeing that object meanwhile.
// It fails if the database is already closed.
func (db *DB) use(call func(object) error) error {
	db.mu.RLock()
	defer db.mu.RUnlock()
	if db.object == (object{}) {
		return &Error{Kind: Closed, Message: "the database is closed"}
	}
	return call(db.object)
}

func build(ctx context.Context, builder object, class string) (*DB, error) {
	o, err := builder.start("build").object(ctx, class)
	if err != nil {
		return nil, err
	}
	return &DB{object: o}, nil
}

func newBuilder(class string, at Location) (object, error) {
	objects, err := newObjectStore(at)
	if err != nil {
		return object{}, err
	}
	defer objects.free()
	var s status
	handle := exported[func(buffer, uint64, *status) uint64]("constructor_"+class+"_new")(lower([]byte(at.Path)), objects.ref(), &s)
	return own(class, handle, s.err())
}

func newObjectStore(at Location) (object, error) {
	const s3, local = 1, 4
	kind, config := uint32(s3), at.S3
	if at.Dir != "" {
		kind, config = local, map[string]string{"local_path": at.Dir}
	}
	builder, err := construct("objectstorebuilder", "new", binary.BigEndian.AppendUint32(nil, kind))
	if err != nil {
		return object{}, err
	}
	defer builder.free()
	for name, value := range config {
		if err := builder.call2("with_config", []byte(name), []byte(value)); err != nil {
			return object{}, err
		}
	}
	var s status
	handle := exported[func(uint64, *status) uint64](builder.method("build"))(builder.ref(), &s)
	return own("objectstore", handle, s.err())
}
