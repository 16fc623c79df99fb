package slatestore

import (
	"context"
	"strconv"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/slatedb"
)

// SlateDB compacts only when enough new tables have accumulated, so by itself it never frees the
// space of deleted batches in an idle database. The store counts those bytes, and asks for a full
// compaction when they are a quarter of the database. That rewrites at most three bytes for each
// byte that it frees. SlateDB's garbage collector then deletes the old tables.

const (
	minGarbage = 1 << 20
	// compactTimeout ends the wait for a compaction whose outcome never arrives.
	compactTimeout = time.Hour
)

var reclaimEvery = 30 * time.Second

// settings override SlateDB's defaults so that the space of deleted data is freed sooner. Garbage
// collection runs every minute instead of every ten. The input files of a compaction are kept for
// five minutes instead of fifteen, which is still longer than any read.
var settings = map[string]string{
	"compactor_options.checkpoint_lifetime":                `"300s"`,
	"garbage_collector_options.compacted_options.interval": `"60s"`,
	"garbage_collector_options.manifest_options.interval":  `"60s"`,
	"garbage_collector_options.wal_options.interval":       `"60s"`,
}

// loadGarbage restores the count of bytes deleted since the last full compaction. A database from
// an earlier release has no such count, so all of it counts as deleted and is compacted once.
func (s *Store) loadGarbage(ctx context.Context, db *slatedb.DB, existed bool) error {
	value, found, err := db.Get(ctx, []byte(garbageKey))
	bytes, _ := strconv.ParseInt(string(value), 10, 64) // a wrong count only mistimes a compaction
	if err == nil && existed && !found {
		bytes, err = slatedb.TableBytes(ctx, s.at)
		bytes += minGarbage // for what is still in the write-ahead log
	}
	s.garbage.Store(bytes)
	return err
}

// addGarbage adds bytes to the count of bytes deleted since the last full compaction, and returns
// the database entry that stores the new count.
func (s *Store) addGarbage(bytes int64) slatedb.Entry {
	return slatedb.Entry{Key: []byte(garbageKey), Value: strconv.AppendInt(nil, s.garbage.Add(bytes), 10)}
}

// reclaimUntilClosed periodically compacts the database if enough has been deleted, until the store
// is closed. A failed attempt, as when SlateDB runs its own compaction, is repeated next time.
func (s *Store) reclaimUntilClosed(every time.Duration) {
	for {
		select {
		case <-s.life.Done():
			return
		case <-time.After(every):
		}
		if garbage := s.garbage.Load(); garbage >= minGarbage {
			_ = s.use(s.life, func(db *session) error { return s.reclaim(db, garbage) })
		}
	}
}

func (s *Store) reclaim(db *session, garbage int64) error {
	ctx, cancel := context.WithTimeout(db.life, compactTimeout)
	defer cancel()
	if stored, err := slatedb.TableBytes(ctx, s.at); err != nil || garbage < stored/4 {
		return err
	}
	// SlateDB's garbage collector keeps the newest table and the last flushed file of the
	// write-ahead log, so a second, tiny flush follows the one that holds the data.
	for range 2 {
		if err := db.Write(ctx, nil, []slatedb.Entry{s.addGarbage(0)}); err != nil {
			return err
		}
		if err := db.FlushMemtable(ctx); err != nil {
			return err
		}
	}
	if err := slatedb.Compact(ctx, s.at); err != nil {
		return err
	}
	return db.Write(ctx, nil, []slatedb.Entry{s.addGarbage(-garbage)})
}
