package sqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"strings"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/node"
	"purgelab/impl/storage/engine/store"
)

const (
	// The reserve of a database file's disk is maxFileReserve, or a third of a smaller disk. The half
	// that is ballast must hold a commit in the write-ahead log.
	maxFileReserve = 16 << 20
	// The file shrinks once a quarter of it is free, within these limits.
	minShrinkBytes, maxShrinkBytes = 1 << 20, 64 << 20
	// pagesPerShrink bounds how long one step of shrinking holds the write lock, and what it writes.
	pagesPerShrink = 64
	// maxRewriteBytes bounds the data that a VACUUM copies, because all other calls wait for it.
	maxRewriteBytes = 256 << 20
	// incrementalVacuum is the value of PRAGMA auto_vacuum for a file that can shrink in steps.
	incrementalVacuum = 2
)

// fileKeeper is the housekeeper of a libSQL or Turso file. Even a DELETE appends to the write-ahead
// log, which cannot be reused before the file has grown by its contents. So batches must leave a
// reserve on the disk, and part of that is held in a ballast file against other programs.
type fileKeeper struct {
	*Store
	path    string
	reserve *node.Reserve
}

func newFileKeeper(s *Store, path string) *fileKeeper {
	return &fileKeeper{s, path, node.NewReserveFile(path+"-reserve", func(total int64) int64 { return min(total/3, maxFileReserve) })}
}

// spare returns the free space beyond the reserve, less what a checkpoint may need.
func (k *fileKeeper) spare() int64 {
	spare := k.reserve.Measure().Spare
	if log, err := os.Stat(k.path + "-wal"); err == nil {
		spare -= log.Size()
	}
	return spare
}

func (k *fileKeeper) admit(ctx context.Context, bytes int64) (borrows bool, _ error) {
	bytes += bytes / 16 // the overhead of pages
	if k.spare() >= 2*bytes {
		return false, nil
	}
	_ = k.checkpoint(ctx) // if it fails, spare still counts the log
	u, err := k.usage(ctx)
	switch spare := k.spare(); {
	case err != nil:
		return false, err
	case spare >= bytes+max(0, bytes-u.free):
		return false, nil
	case bytes <= u.free && bytes <= spare+k.reserve.Measure().Reserve:
		return true, nil // the file has the pages, so only the log grows
	}
	k.reclaimer.wake()
	return false, layout.NoEffect(fmt.Errorf("%s: %w: its disk has only the reserve left", k.name, store.ErrFull))
}

// isFull matches texts, because libSQL's errors have no codes. Outside a plain write, both drivers
// report a full disk as an I/O error.
func (k *fileKeeper) isFull(err error) bool {
	text := strings.ToLower(err.Error())
	has := func(part string) bool { return strings.Contains(text, part) }
	return has("is full") || has("storage full") || has("no storage space") || has("no space left") || has("quota exceeded") ||
		(has("i/o error") || has("unable to open")) && k.reserve.Measure().Spare < 0
}

func (k *fileKeeper) makeRoom(ctx context.Context, failures int) bool {
	return k.checkpoint(ctx) == nil && failures == 1 || k.reserve.ReleaseAfter(failures)
}

// checkpoint copies the write-ahead log into the file, and empties it.
func (k *fileKeeper) checkpoint(ctx context.Context) error {
	return k.query(ctx, func(*sql.Rows) error { return nil }, "PRAGMA wal_checkpoint(TRUNCATE)")
}

// usage describes the database file, in bytes.
type usage struct {
	size, free  int64
	incremental bool
}

func (k *fileKeeper) usage(ctx context.Context) (usage, error) {
	var values [4]int64
	for i, pragma := range [...]string{"page_size", "page_count", "freelist_count", "auto_vacuum"} {
		err := k.query(ctx, func(rows *sql.Rows) error {
			if columns, err := rows.Columns(); err != nil || len(columns) == 0 { // Turso has no auto_vacuum
				return err
			}
			return rows.Scan(&values[i])
		}, "PRAGMA "+pragma)
		if err != nil {
			return usage{}, err
		}
	}
	return usage{values[0] * values[1], values[0] * values[2], values[3] == incrementalVacuum}, nil
}

// reclaim returns the file's free pages to the file system, where a journal on the same disk needs them.
func (k *fileKeeper) reclaim(ctx context.Context) error {
	u, err := k.usage(ctx)
	if err != nil || u.free < min(max(u.size/4, minShrinkBytes), maxShrinkBytes) && (u.free == 0 || k.spare() >= minShrinkBytes) {
		return err
	}
	if !u.incremental {
		return k.rewrite(ctx)
	}
	for steps := u.free / pagesPerShrink / 512; u.free > 0 && steps >= 0 && err == nil; steps-- { // a page has at least 512 bytes
		err = k.withTurn(ctx, func() error {
			return k.withRoom(ctx, func() error {
				return k.query(ctx, func(*sql.Rows) error { return nil }, fmt.Sprintf("PRAGMA incremental_vacuum(%d)", pagesPerShrink))
			})
		})
		if err == nil {
			u, err = k.usage(ctx)
		}
	}
	if err != nil {
		return err
	}
	return k.withTurn(ctx, func() error { return k.checkpoint(ctx) })
}

// rewrite shrinks a file that cannot do so in steps, if that is quick and the disk has room for the
// copies. That is a file of Turso, or one that release 0.3.0 or an earlier one created.
func (k *fileKeeper) rewrite(ctx context.Context) error {
	return k.withTurn(ctx, func() error {
		if err := k.checkpoint(ctx); err != nil {
			return err
		}
		u, err := k.usage(ctx)
		space, used := k.reserve.Measure(), u.size-u.free
		if err != nil || used > min(maxRewriteBytes, 3*u.free) || 2*used > space.Spare+space.Reserve {
			return err
		}
		err = k.withRoom(ctx, func() error {
			k.queries.Lock()
			defer k.queries.Unlock()
			_, err := k.db.ExecContext(context.WithoutCancel(ctx), "VACUUM")
			return k.failedEarly(err)
		})
		if err != nil {
			return err
		}
		return k.checkpoint(ctx)
	})
}
