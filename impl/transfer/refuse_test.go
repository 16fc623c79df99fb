package transfer

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// sound returns a valid manifest of generation 3, with two pieces and two bookmarks.
func sound() *Manifest {
	return &Manifest{Term: 4, Point: engine.Point{
		Incarnation: 2, Generation: 3, Settled: 3, Boundary: 17, Applied: 30, Start: 5, End: 12, Timestamp: 90,
		Extra: []byte("sessions"),
		Bookmarks: []engine.BookmarkEntry{
			{Key: op.Key{ID: 1}, Position: op.Position{Incarnation: 2, Generation: 3, Offset: 4}, Op: 20},
			{Key: op.Key{Kind: op.Group, ID: 1}, Position: op.Position{Incarnation: 2, Generation: 3, Offset: 11}, Op: 30},
		},
		Pieces: []segment.Piece{{Base: 5, End: 8, Size: 300, Sum: 1}, {Base: 8, End: 12, Size: 200, Sum: 2}},
	}}
}

// Each edit makes a valid manifest inconsistent, and the refusal names the two conflicting
// values.
func TestContradictions(t *testing.T) {
	require.NoError(t, sound().Check())
	for want, change := range map[string]func(*engine.Point){
		"incarnation: expected at least 1, got 0":  func(p *engine.Point) { p.Incarnation = 0 },
		"op: expected at least 1, got 0":           func(p *engine.Point) { p.Applied = 0 },
		"boundary: expected at most op 30, got 31": func(p *engine.Point) { p.Boundary = 31 },
		"generation before the boundary: expected below 3, got 3": func(p *engine.Point) {
			p.Boundary, p.Start, p.End, p.Pieces, p.Bookmarks, p.Previous.Generation = 31, 0, 0, nil, nil, 3
		},
		"boundary of generation 0: expected 0, got 17":                            func(p *engine.Point) { p.Generation = 0 },
		"last settled generation: expected at least 3, got 2":                     func(p *engine.Point) { p.Settled = 2 },
		"start: expected 0 to the end offset 12, got 13":                          func(p *engine.Point) { p.Start = 13 },
		"start: expected 0 to the end offset 12, got -1":                          func(p *engine.Point) { p.Start = -1 },
		"timestamp of the last message: expected at least 0, got -1":              func(p *engine.Point) { p.Timestamp = -1 },
		"piece count of an empty snapshot (start 12, end 12): expected 0, got 2":  func(p *engine.Point) { p.Start = 12 },
		"piece count for offsets 5 to 11: expected at least 1, got 0":             func(p *engine.Point) { p.Pieces = nil },
		"base of piece 0: expected the start 5, got 6":                            func(p *engine.Point) { p.Pieces[0].Base = 6 },
		"base of piece 0: expected the start 5, got 4":                            func(p *engine.Point) { p.Pieces[0].Base = 4 },
		"base of piece 1: expected 8, got 9":                                      func(p *engine.Point) { p.Pieces[1].Base = 9 },
		"base of piece 1: expected 8, got 7":                                      func(p *engine.Point) { p.Pieces[1].Base = 7 },
		"end of piece 0: expected 6 to 12, got 5":                                 func(p *engine.Point) { p.Pieces[0].End = 5 },
		"end of piece 1: expected 9 to 12, got 13":                                func(p *engine.Point) { p.Pieces[1].End = 13 },
		"end of piece 1: expected 12, got 11":                                     func(p *engine.Point) { p.Pieces[1].End = 11 },
		"end of piece 0: expected 12, got 8":                                      func(p *engine.Point) { p.Pieces = p.Pieces[:1] },
		"size of piece 1: expected above 76, got 76":                              func(p *engine.Point) { p.Pieces[1].Size = 76 },
		"kind of bookmark consumer-1: expected 0 or 1, got 7":                     func(p *engine.Point) { p.Bookmarks[0].Key.Kind = 7 },
		"order of bookmark consumer-1: expected above group-1, got consumer-1":    func(p *engine.Point) { slices.Reverse(p.Bookmarks) },
		"order of bookmark consumer-1: expected above consumer-1, got consumer-1": func(p *engine.Point) { p.Bookmarks[1].Key = p.Bookmarks[0].Key },
		"era of bookmark consumer-1: expected i2:g3, got i2:g2":                   func(p *engine.Point) { p.Bookmarks[0].Position.Generation = 2 },
		"era of bookmark group-1: expected i2:g3, got i1:g3":                      func(p *engine.Point) { p.Bookmarks[1].Position.Incarnation = 1 },
		"offset of bookmark group-1: expected 0 to 11, got 12":                    func(p *engine.Point) { p.Bookmarks[1].Position.Offset = 12 },
		"offset of bookmark group-1: expected 0 to 11, got -1":                    func(p *engine.Point) { p.Bookmarks[1].Position.Offset = -1 },
		"op of bookmark consumer-1: expected 18 to 30, got 17":                    func(p *engine.Point) { p.Bookmarks[0].Op = 17 },
		"op of bookmark group-1: expected 18 to 30, got 31":                       func(p *engine.Point) { p.Bookmarks[1].Op = 31 },
	} {
		m := sound()
		change(&m.Point)
		err := m.Check()
		require.EqualError(t, err, "transfer: refused, contradiction: "+want)
		why, ok := Refused(err)
		require.True(t, ok)
		require.Equal(t, Contradiction, why)
		// And nothing was touched for it.
		d := newDisk(t)
		d.LogCalls(true)
		_, err = Begin(PullOptions{Engine: on(d.FS(), other, dir+"/h1", 0), Import: layouts[0].imp}, m, Own{Incarnation: 2})
		require.EqualError(t, err, "transfer: refused, contradiction: "+want)
		require.Empty(t, d.Calls())
	}
	m := sound()
	m.Term = 0
	require.EqualError(t, m.Check(), "transfer: refused, contradiction: term of op 30: expected at least 1, got 0")
}

// A receiver refuses a snapshot that belongs to another incarnation, or that would move its state
// backwards.
func TestFresh(t *testing.T) {
	facts := engine.Facts{Generation: 3, Boundary: 17, Applied: 25, Start: 5, End: 12}
	for _, c := range []struct {
		change func(*Own)
		want   string
	}{
		{func(o *Own) {}, ""},
		{func(o *Own) { o.Incarnation = 3 }, "older-incarnation: incarnation of the snapshot: expected 3, got 2"},
		{func(o *Own) { o.Incarnation = 1 }, "other-incarnation: incarnation of the snapshot: expected 1, got 2"},
		{func(o *Own) { o.Committed = 30 }, "not-above: last op of the snapshot: expected above the committed op 30, got 30"},
		{func(o *Own) { o.Committed = 31 }, "not-above: last op of the snapshot: expected above the committed op 31, got 30"},
		{func(o *Own) { o.Facts.Generation = 4 }, "rewinds: generation of the snapshot of op 30, which must not be below that of the local op 25: expected 4, got 3"},
		{func(o *Own) { o.Facts.Boundary = 18 }, "rewinds: boundary of generation 3: expected 18, got 17"},
		{func(o *Own) { o.Facts.Start = 6 }, "rewinds: start offset of the snapshot of op 30: expected at least 6, got 5"},
		{func(o *Own) { o.Facts.End = 13 }, "rewinds: end offset of the snapshot of op 30: expected at least 13, got 12"},
		{func(o *Own) { o.Facts.Generation, o.Facts.End = 2, 40 }, ""},
		{func(o *Own) { o.Agrees, o.Facts.End = false, 13 }, ""},
		{func(o *Own) { o.Agrees, o.Facts.Generation = false, 4 }, "rewinds: generation of the snapshot of op 30, which must not be below that of the local op 25: expected 4, got 3"},
	} {
		own := Own{Incarnation: 2, Committed: 29, Facts: facts, Agrees: true}
		c.change(&own)
		if err := own.Fresh(sound()); c.want == "" {
			require.NoError(t, err)
		} else {
			require.EqualError(t, err, "transfer: refused, "+c.want)
		}
	}
}

// Only a replica that is healthy and has applied all committed ops may offer a snapshot.
func TestStanding(t *testing.T) {
	for _, c := range []struct {
		standing Standing
		want     string
	}{
		{Standing{Suspect: true, Serving: true, Applied: 34}, "suspect: cannot send a snapshot: this replica may have lost acknowledged writes"},
		{Standing{Applied: 34}, "recovering: cannot send a snapshot: this replica is still recovering"},
		{Standing{Serving: true, Applied: 34, Must: 35}, "behind: last op applied by the sender: expected 35, got 34"},
	} {
		require.EqualError(t, c.standing.Check(), "transfer: refused, "+c.want)
	}
	require.NoError(t, Standing{Serving: true, Applied: 34, Must: 34}.Check())
	empty, err := layouts[0].open(on(newDisk(t).FS(), first, dir, 0))
	require.NoError(t, err)
	_, err = NewSender(SenderOptions{}).Offer(other, empty, termOf)
	require.ErrorIs(t, err, engine.ErrNoPoint, "a replica that holds nothing")
}

// If the file sizes in a manifest overflow when added up, Left must not report that nothing is missing.
func TestLeftOfTooMuch(t *testing.T) {
	m := sound()
	m.Point.Pieces[0].Size, m.Point.Pieces[1].Size = 1<<62, 1<<62
	o := on(newDisk(t).FS(), other, dir+"/h1", 0)
	o.Identity.Incarnation = 2
	p, err := Begin(PullOptions{Engine: o, Import: layouts[0].imp}, m, Own{Incarnation: 2})
	require.NoError(t, err)
	require.Positive(t, p.Left())
	_, _, err = p.Step()
	require.ErrorIs(t, err, ErrMissing)
}

// pulling returns a download that has received some chunks, and the next chunk.
func pulling(t *testing.T, l layout, limit int) (*crashfs.Disk, *Sender, *Pull, *Chunk) {
	s, m := offered(t, source(t, l, 0), SenderOptions{ChunkBytes: 150})
	d := newDisk(t)
	p, err := Begin(PullOptions{Engine: on(d.FS(), other, dir+"/h1", 0), Import: l.imp}, m, Own{Incarnation: 1})
	require.NoError(t, err)
	whole, err := move(s, p, limit)
	require.NoError(t, err)
	require.False(t, whole)
	require.Nil(t, s.Request(other, p.Ask(true)))
	_, c, err := s.Next()
	require.NoError(t, err)
	return d, s, p, c.Chunk
}

// An invalid chunk is refused, and the correct one is still accepted afterwards.
func TestChunks(t *testing.T) {
	each(t, func(t *testing.T, l layout) {
		for name, c := range map[string]struct {
			change func(*Chunk)
			want   Reason
			seal   bool // with a right checksum
			says   string
		}{
			"of another offer":          {func(c *Chunk) { c.Offer++ }, AnotherOffer, true, "snapshot ID of the chunk"},
			"a byte was changed":        {func(c *Chunk) { c.Data[60] ^= 1 }, WrongChecksum, false, "checksum of the chunk"},
			"its place was changed":     {func(c *Chunk) { c.At += 8 }, WrongChecksum, false, "checksum of the chunk"},
			"no byte":                   {func(c *Chunk) { c.Data = nil }, WrongChunk, true, "expected at least 1, got 0"},
			"half a batch":              {func(c *Chunk) { c.Data = c.Data[:len(c.Data)-1] }, WrongChunk, true, "length of a transferred batch"},
			"not a batch":               {func(c *Chunk) { c.Data[0]++ }, WrongChunk, true, "magic of a transferred batch"},
			"a batch with its checksum": {func(c *Chunk) { c.Data[8] = 1 }, WrongChunk, true, "checksum of a transferred batch"},
			"no message":                {func(c *Chunk) { c.Data[12] = 0 }, WrongChunk, true, "trailing bytes in a batch"},
			"an op that is over":        {func(c *Chunk) { c.Data[16] = 2 }, WrongChunk, true, "batch op"},
			"an op beyond the offer's":  {func(c *Chunk) { c.Data[17] = 2 }, WrongChunk, true, "batch op"},
			"another offset":            {func(c *Chunk) { c.Data[24]++ }, WrongChunk, true, "batch base"},
			"a time that is over":       {func(c *Chunk) { c.Data[32] = 1 }, WrongChunk, true, "batch timestamp"},
			"a time beyond the offer's": {func(c *Chunk) { c.Data[35] = 1 }, WrongChunk, true, "batch timestamp"},
			"one message more": {func(c *Chunk) {
				c.Data[12], c.Data[40], c.Data[47] = 3, 3, 3
				copy(c.Data[48:], "\x00\x00\x00") // the first, of 10 bytes, is two of 3
			}, WrongChunk, true, "batch end"},
			"longer than its piece": {func(c *Chunk) { c.Data = slices.Repeat(c.Data, 9) }, WrongChunk, true, ""},
		} {
			t.Run(name, func(t *testing.T) {
				d, s, p, good := pulling(t, l, 3)
				bad := *good
				bad.Data = slices.Clone(good.Data)
				c.change(&bad)
				if c.seal {
					bad.Sum = bad.checksum()
				}
				left := p.Left()
				d.LogCalls(true)
				stored, err := p.Take(&bad)
				why, _ := Refused(err)
				require.Equal(t, c.want, why, "%v", err)
				if c.says != "" {
					require.ErrorContains(t, err, c.says)
				}
				require.False(t, stored)
				require.Empty(t, d.Calls())
				require.Equal(t, left, p.Left())
				stored, err = p.Take(good)
				require.NoError(t, err)
				require.True(t, stored)
				stored, err = p.Take(good)
				require.NoError(t, err)
				require.False(t, stored, "a repeat is passed over")
				whole, err := move(s, p, 1<<20)
				require.NoError(t, err)
				require.True(t, whole)
			})
		}
	})
}

// A changed payload in a chunk with a valid checksum is detected once the whole segment file has
// arrived, and that file is downloaded again.
func TestPieceThatTurnsOutWrong(t *testing.T) {
	each(t, func(t *testing.T, l layout) {
		_, s, p, c := pulling(t, l, 3)
		good := p.Left()
		bad := *c
		bad.Data = slices.Clone(c.Data)
		bad.Data[len(bad.Data)-1] ^= 1
		bad.Sum = bad.checksum()
		_, err := p.Take(&bad)
		if err == nil {
			_, err = move(s, p, 1<<20)
		}
		why, _ := Refused(err)
		require.Equal(t, WrongChunk, why, "%v", err)
		require.ErrorContains(t, err, "checksum of piece")
		require.GreaterOrEqual(t, p.Left(), good, "of the piece nothing is kept")
		whole, err := move(s, p, 1<<20)
		require.NoError(t, err)
		require.True(t, whole)
	})
}

// The receiver cannot tell that a chunk's op number was raised if its checksum is valid, and accepts
// the chunk. The next, correct chunk then seems out of order, so the receiver must download the
// segment file again.
func TestChunkThatMakesTheRestWrong(t *testing.T) {
	each(t, func(t *testing.T, l layout) {
		_, s, p, c := pulling(t, l, 2)
		bad := *c
		bad.Data = slices.Clone(c.Data)
		last := 40 + int(bad.Data[4]) // the batch after the first
		bad.Data[last+16] = newerOp
		bad.Sum = bad.checksum()
		stored, err := p.Take(&bad)
		require.NoError(t, err)
		require.True(t, stored)
		for tries := 1; ; tries++ {
			_, err := move(s, p, 1<<20)
			if err == nil {
				require.Greater(t, tries, 1)
				return
			}
			why, _ := Refused(err)
			require.Equal(t, WrongChunk, why)
			require.Less(t, tries, 5)
		}
	})
}

// Decoding arbitrary bytes as a manifest leads to a refusal or a download, never to a panic. Equal
// manifests have equal encodings.
func TestManifests(t *testing.T) {
	encoded := sound().Encode()
	rapid.Check(t, func(rt *rapid.T) {
		b := slices.Clone(encoded)
		for range rapid.IntRange(1, 4).Draw(rt, "changes") {
			at := rapid.IntRange(0, len(b)-1).Draw(rt, "at")
			switch rapid.IntRange(0, 2).Draw(rt, "how") {
			case 0:
				b[at] = rapid.Byte().Draw(rt, "byte")
			case 1:
				b = slices.Insert(b, at, rapid.SliceOfN(rapid.Byte(), 1, 9).Draw(rt, "bytes")...)
			case 2:
				b = b[:max(1, at)]
			}
		}
		m, err := DecodeManifest("message", b)
		if err != nil {
			require.ErrorIs(rt, err, corrupt.ErrCorrupt)
			return
		}
		again, err := DecodeManifest("message", m.Encode())
		require.NoError(rt, err)
		require.Equal(rt, m.ID(), again.ID())
		d := newDisk(rt)
		o := on(d.FS(), other, dir+"/h1", 0)
		o.Identity.Incarnation = 2
		p, err := Begin(PullOptions{Engine: o, Import: layouts[0].imp}, m, Own{Incarnation: 2, Committed: 29})
		if err != nil {
			_, refused := Refused(err)
			require.True(rt, refused, "%v", err)
			return
		}
		p.Ask(false)
		_, err = p.Take(&Chunk{Offer: m.ID()})
		require.Error(rt, err)
	})
	b := sound().Encode()
	require.Equal(t, encoded, b)
	m, err := DecodeManifest("message", b)
	require.NoError(t, err)
	require.Equal(t, sound(), m)
}

// A download that has met a disk error stays failed, although the disk works again.
func TestNothingAfterADiskError(t *testing.T) {
	each(t, func(t *testing.T, l layout) {
		s, m := offered(t, source(t, l, 0), SenderOptions{ChunkBytes: 150})
		rule := faultfs.New(faultfs.FailBefore)
		rule.Label = "transfer.chunk.write"
		fs := faultfs.NewSet(rule).Wrap(newDisk(t).FS())
		p, err := Begin(PullOptions{Engine: on(fs, other, dir+"/h1", 0), Import: l.imp}, m, Own{Incarnation: 1})
		require.NoError(t, err)
		for range 2 {
			_, err = move(s, p, 100)
			require.ErrorIs(t, err, faultfs.ErrInjected)
		}
		_, _, err = p.Step()
		require.ErrorIs(t, err, faultfs.ErrInjected)
	})
}
