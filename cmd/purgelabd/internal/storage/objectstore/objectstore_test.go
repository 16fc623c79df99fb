package objectstore

import (
	"bytes"
	"context"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// hooked is a bucket whose Put a test can replace.
type hooked struct {
	*Memory
	put func(key string, data []byte, ifMatch string) (string, error)
}

func (h hooked) Put(_ context.Context, key string, data []byte, ifMatch string) (string, error) {
	return h.put(key, data, ifMatch)
}

func newLog(t *testing.T) (*Memory, *Store) {
	m := new(Memory)
	s, err := Open(t.Context(), m)
	require.NoError(t, err)
	require.NoError(t, s.Commit(t.Context(), "log", store.State{Version: 1}, nil))
	return m, s
}

// commit appends one batch of n records as writer, and deletes all earlier records.
func commit(t *testing.T, s *Store, writer int64, n op.Offset) (store.Batch, error) {
	state, err := s.Load(t.Context(), "log")
	require.NoError(t, err)
	b := store.Batch{Base: state.End, End: state.End + n, Data: []byte{byte(writer)}}
	return b, s.Commit(t.Context(), "log", store.State{Version: state.Version + 1, Writer: writer, Start: b.Base, End: b.End}, []store.Batch{b})
}

func objects(t *testing.T, m *Memory) []Entry {
	entries, err := m.List(t.Context(), batchesPrefix("log"), "", math.MaxInt)
	require.NoError(t, err)
	return entries
}

func TestObjectsOfCrashedWritersAreIgnoredAndRemoved(t *testing.T) {
	m, s := newLog(t)
	ctx := t.Context()
	crashing := &Store{bucket: hooked{m, func(key string, data []byte, ifMatch string) (string, error) {
		if key == stateKey("log") {
			return "", errors.New("crash")
		}
		return m.Put(ctx, key, data, ifMatch)
	}}}
	for writer := range int64(objectsPerRead + 5) {
		_, err := commit(t, crashing, 100+writer, 1+op.Offset(writer%3))
		require.Error(t, err)
	}
	first, err := commit(t, s, 1, 3)
	require.NoError(t, err)
	got, err := s.Read(ctx, "log", 0, 3, 1<<20)
	require.NoError(t, err)
	require.Equal(t, []store.Batch{first}, got)

	// Several objects share an end offset, and a call may stop among them.
	for after := op.Offset(0); after < 3; {
		after, err = s.Remove(ctx, "log", after, 3, 4)
		require.NoError(t, err)
	}
	require.Empty(t, objects(t, m))
}

func TestStateForgetsWritersWhoseBatchesAreGone(t *testing.T) {
	_, s := newLog(t)
	for writer := int64(1); writer <= 50; writer++ {
		b, err := commit(t, s, writer, 1)
		require.NoError(t, err)
		_, err = s.Remove(t.Context(), "log", 0, b.End-2, 10)
		require.NoError(t, err)
	}
	r, err := s.record(t.Context(), "log", func(record) bool { return false })
	require.NoError(t, err)
	require.Len(t, r.Terms, 3)
	batches, err := s.Read(t.Context(), "log", 0, 50, 1<<20)
	require.NoError(t, err)
	require.Len(t, batches, 2)
}

func TestOpenRefusesAServiceWithoutConditionalWrites(t *testing.T) {
	m := new(Memory)
	_, err := Open(t.Context(), hooked{m, func(key string, data []byte, _ string) (string, error) {
		return m.Put(t.Context(), key, data, Any)
	}})
	require.ErrorContains(t, err, "cannot fence")
}

// Reading a damaged object must give a corruption error, and never panic. The test truncates and
// extends objects, and flips the bytes that the store can check. It does not flip a batch's
// timestamp or data; the engine above the store verifies the data.
func TestDamagedObjects(t *testing.T) {
	m, s := newLog(t)
	_, err := commit(t, s, 1, 3)
	require.NoError(t, err)
	for _, key := range []string{stateKey("log"), objects(t, m)[0].Key} {
		intact, _, err := m.Get(t.Context(), key)
		require.NoError(t, err)
		variants := [][]byte{append(bytes.Clone(intact), 0)}
		for i := range intact {
			variants = append(variants, intact[:i])
			const timestamp, length, data = 16, 24, 32 // positions in a batch
			if strings.HasSuffix(key, ".state") || i < timestamp || length <= i && i < data {
				flipped := bytes.Clone(intact)
				flipped[i] ^= 0x81
				variants = append(variants, flipped)
			}
		}
		for _, variant := range variants {
			_, err := m.Put(t.Context(), key, variant, Any)
			require.NoError(t, err)
			_, err = (&Store{bucket: m}).Read(t.Context(), "log", 0, 3, 1)
			require.ErrorIs(t, err, corrupt.ErrCorrupt, "%s = %q", key, variant)
		}
		_, err = m.Put(t.Context(), key, intact, Any)
		require.NoError(t, err)
	}
}
