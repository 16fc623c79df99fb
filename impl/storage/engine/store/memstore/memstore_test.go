package memstore

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/storetest"
)

func TestConformance(t *testing.T) {
	s := &Store{}
	storetest.Run(t, func(*testing.T) store.Store { return s })
}

func TestFaults(t *testing.T) {
	for _, c := range []struct {
		fault          Fault
		atOnce, atLast int64 // the stored version
	}{{Refused, 0, 0}, {RequestLost, 0, 0}, {ReplyLost, 1, 1}, {Delayed, 0, 1}} {
		s := &Store{Inject: func(string, string) Fault { return c.fault }}
		err := s.Commit(t.Context(), "a", store.State{Version: 1}, nil)
		require.Error(t, err)
		require.Equal(t, c.fault == Refused, errors.Is(err, store.ErrNoEffect))
		require.Equal(t, c.atOnce, s.get("a").state.Version)
		require.Equal(t, c.fault == Delayed, s.Deliver())
		require.Equal(t, c.atLast, s.get("a").state.Version)
	}
}
