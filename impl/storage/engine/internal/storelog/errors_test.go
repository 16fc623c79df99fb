package storelog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
)

// A writer that loses the race for a log tries again, but not beyond its deadline.
func TestFenceEndsAtItsDeadline(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	db := &memstore.Store{}
	l := Open(Options{Store: db, Calls: &engine.Calls{}, New: true, Writer: 1})
	require.NoError(t, db.Commit(ctx, l.name, store.State{Version: 1}, nil))
	db.Inject = func(string, string) memstore.Fault {
		cancel()
		return memstore.None
	}
	_, err := l.fence(ctx)
	require.Equal(t, context.Canceled, err)
}

func TestReadNowFromAStoreThatIsDown(t *testing.T) {
	db := &memstore.Store{Inject: func(string, string) memstore.Fault { return memstore.Refused }}
	l := Open(Options{Store: db, Calls: &engine.Calls{}, Inspect: true, Checkpoint: store.State{End: 1}})
	records, err := l.ReadNow(0, 1)
	require.ErrorIs(t, err, engine.ErrUnavailable)
	require.Empty(t, records)
}
