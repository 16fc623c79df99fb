package sqlstore

import (
	"context"
	"sync/atomic"
)

// The table purgelab_reserve holds 2 MB of filler, in rows that are too short to be compressed. A vacuum
// returns the pages at its end to the file system, and the first one creates the maps that later ones need.
const (
	createReserve = `CREATE TABLE IF NOT EXISTS purgelab_reserve (n INTEGER, filler TEXT)`
	growReserve   = `INSERT INTO purgelab_reserve SELECT n, repeat(' ', 960)
		FROM generate_series((SELECT coalesce(max(n), 0) + 1 FROM purgelab_reserve), 2048) AS n`
	shrinkReserve = `DELETE FROM purgelab_reserve WHERE n > (SELECT max(n) * 7 / 8 FROM purgelab_reserve)`
	vacuumReserve = `VACUUM purgelab_reserve`
	vacuumLogs    = `VACUUM purgelab_batches, purgelab_logs`
)

// postgresKeeper is the housekeeper of Postgres. A full Postgres can update and delete rows, but reuses
// their space only after a vacuum. That is too late if it is left to autovacuum, and it needs a few new
// pages itself, which the table purgelab_reserve holds back.
type postgresKeeper struct {
	*Store
	full     atomic.Bool // a write has found no space since the last vacuum
	reserved bool        // purgelab_reserve has its full size
}

func (k *postgresKeeper) admit(context.Context, int64) (bool, error) { return false, nil }

func (k *postgresKeeper) makeRoom(context.Context, int) bool { return false }

func (k *postgresKeeper) isFull(err error) bool {
	full := hasCode(err, diskFull)
	if full {
		k.full.Store(true)
	}
	return full
}

func (k *postgresKeeper) reclaim(ctx context.Context) error {
	if !k.full.Swap(false) {
		if !k.reserved { // there may be no room, or no privilege
			k.reserved = k.execute(ctx, createReserve, growReserve) == nil
			_ = k.execute(ctx, vacuumReserve)
		}
		return nil
	}
	err := k.execute(ctx, vacuumLogs)
	if hasCode(err, diskFull) {
		k.reserved = false
		err = k.execute(ctx, shrinkReserve, vacuumReserve, vacuumLogs)
	}
	if err != nil {
		k.full.Store(true)
	}
	return err
}

// execute runs statements, each in its own transaction, until one fails.
func (k *postgresKeeper) execute(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := k.db.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
