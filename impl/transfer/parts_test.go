package transfer

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// large returns a valid manifest with those numbers of pieces, bookmarks and bytes of extra data, whose values encode to many bytes.
func large(pieces, bookmarks, extra int) *Manifest {
	m := sound()
	p := &m.Point
	p.Pieces, p.Bookmarks, p.Extra = nil, nil, make([]byte, extra)
	p.Start, p.End, p.Applied, p.Boundary = 1<<40, 1<<40, 1<<50, 1
	for range pieces {
		p.Pieces = append(p.Pieces, segment.Piece{Base: p.End, End: p.End + 1<<20, Size: 1 << 33, Sum: math.MaxUint32})
		p.End += 1 << 20
	}
	for i := range bookmarks {
		key, at := op.Key{ID: math.MaxUint32 - uint32(bookmarks-i)}, op.Position{Incarnation: 2, Generation: 3, Offset: p.End - 1}
		p.Bookmarks = append(p.Bookmarks, engine.BookmarkEntry{Key: key, Position: at, Op: p.Applied})
	}
	return m
}

// describing returns a sender that offers m, but has none of its messages.
func describing(m *Manifest, o SenderOptions) *Sender {
	s := NewSender(o)
	s.add(other, m, nil)
	return s
}

// Whichever part of a manifest grows, no message exceeds the size that earlier releases accept.
func TestManifestOfAnySizeArrives(t *testing.T) {
	const whole = 1 << 16
	for name, grown := range map[string]func(bytes int) *Manifest{
		"segments":             func(bytes int) *Manifest { return large(bytes/pieceBytes, 0, 0) },
		"bookmarks":            func(bytes int) *Manifest { return large(1, (bytes-pieceBytes)/bookmarkBytes, 0) },
		"sessions and members": func(bytes int) *Manifest { return large(1, 0, bytes-pieceBytes) },
	} {
		t.Run(name, func(t *testing.T) {
			m := grown(whole)
			require.Equal(t, &Message{Offer: m, ID: m.ID()}, describing(m, SenderOptions{ManifestBytes: whole}).Describe(other, &Request{}))
			require.LessOrEqual(t, len(m.Encode()), whole+200)

			m = grown(3 * whole)
			s := describing(m, SenderOptions{ManifestBytes: whole})
			var a Assembly
			var got *Message
			for got == nil {
				part := s.Describe(other, a.Ask()).Part
				require.LessOrEqual(t, len(part.Data), whole/partsPerWhole)
				offer, stored, err := a.Take(part)
				require.NoError(t, err)
				require.True(t, stored)
				got = offer
			}
			require.NoError(t, got.CheckOffer())
			require.Equal(t, m.Encode(), got.Offer.Encode())
			require.Equal(t, &Request{}, a.Ask())
		})
	}
	require.NoError(t, large(1, 0, 2*DefaultManifestBytes).Check())
}

func TestPartsOutOfOrder(t *testing.T) {
	o := SenderOptions{ManifestBytes: 400}
	s := describing(large(20, 0, 0), o)
	var a Assembly
	stores := func(p *Part) bool {
		_, stored, err := a.Take(p)
		require.NoError(t, err)
		return stored
	}
	first := s.Describe(other, a.Ask()).Part
	third := s.Describe(other, &Request{Manifest: first.Offer, At: 100}).Part
	require.False(t, stores(third))
	require.True(t, stores(first))
	require.False(t, stores(first))
	require.False(t, stores(third))
	for _, at := range []int64{-1, 1 << 40} {
		require.Equal(t, first, s.Describe(other, &Request{Manifest: first.Offer, At: at}).Part)
	}

	next := describing(large(21, 0, 0), o).Describe(other, a.Ask()).Part
	require.True(t, stores(next), "another offer begins again")
	require.Equal(t, &Request{Manifest: next.Offer, At: 50}, a.Ask())
}

func TestDamagedPartIsRefused(t *testing.T) {
	m := large(2, 1, 5)
	encoded := m.Encode()
	for at := range encoded {
		damaged := slices.Clone(encoded)
		damaged[at] ^= 1
		offer, _, err := new(Assembly).Take(&Part{Offer: m.ID(), Data: damaged, Last: true})
		if err == nil {
			err = offer.CheckOffer()
		}
		if _, refused := Refused(err); !refused {
			require.Equal(t, m, offer.Offer, "byte %d", at) // the name of a field that has its zero value
		}
	}
}

// An offer lasts while its parts are fetched for the first time, but not while they are fetched again.
func TestOnlyNewPartsKeepAnOffer(t *testing.T) {
	s, m := offered(t, source(t, layouts[0], 0), SenderOptions{ManifestBytes: 1, IdleTicks: 2})
	for at := range int64(10) {
		s.Describe(other, &Request{Manifest: m.ID(), At: at})
		require.Empty(t, s.Tick())
	}
	s.Describe(other, &Request{Manifest: m.ID(), At: 1})
	require.Empty(t, s.Tick())
	s.Describe(other, &Request{Manifest: m.ID(), At: 2})
	require.Equal(t, []uint64{other}, s.Tick())
}
