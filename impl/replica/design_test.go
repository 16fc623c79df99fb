package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

func TestParseDesign(t *testing.T) {
	for _, d := range []Design{Ordered, ResetRecord, Advance} {
		got, err := ParseDesign(d.String())
		require.NoError(t, err)
		require.Equal(t, d, got)
	}
	_, err := ParseDesign("legacy")
	require.ErrorContains(t, err, "must be one of ordered, reset-record, advance")
}

// In the "advance" design, a purge moves the start offset, and the client's session deduplicates a
// retried purge.
func TestAdvance(t *testing.T) {
	c := newCluster(t, 1, 0)
	c.cfg.Design = Advance
	require.NoError(t, c.boot(1))
	c.elect()
	s := c.do(&op.Request{Kind: op.Register}).Session
	c.append("a", "b", "c")
	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, At: op.Position{Incarnation: 1, Offset: 0}}).Code)
	purge := &op.Request{Kind: op.Purge, Session: s, Sequence: 1}
	want := op.Reply{Position: op.Position{Incarnation: 1, Offset: 3}}
	require.Equal(t, want, c.do(purge))
	c.append("d")
	require.Equal(t, want, c.do(purge), "a repeat takes nothing")
	require.Equal(t, "ok i1:g0:3 d", c.first())
	require.Equal(t, op.Position{Incarnation: 1}, c.do(&op.Request{Kind: op.GetBookmark}).Position, "bookmarks stay")
	next := func(r op.Reset) string {
		return show(c.do(&op.Request{Kind: op.Poll, Strategy: op.Next, Reset: r, Max: 9}))
	}
	require.Equal(t, "ok i1:g0:3 d", next(op.Earliest))
	require.Equal(t, "ok i1:g0:4", next(op.Latest))
	require.Equal(t, "offset-out-of-range i1:g0:-1", next(op.Fail))
	require.Equal(t, op.BadRequest, c.do(&op.Request{Kind: op.Purge, Session: s}).Code, "half an identity")
	require.Equal(t, op.Mismatch, c.do(&op.Request{Kind: op.Purge, Expected: &op.Position{Incarnation: 1, Offset: 9}}).Code)
	c.crash(1, true)
	require.NoError(t, c.boot(1))
	c.elect()
	require.Equal(t, "ok i1:g0:3 d", c.first())
	require.Equal(t, want, c.do(purge), "also after a power loss")
}

func TestMalformedRequestsGetOnlyTheirError(t *testing.T) {
	c := newCluster(t, 1, 0)
	c.elect()
	c.append("a")
	for _, kind := range []op.Kind{op.Append, op.Poll, op.StoreBookmark, op.DeleteBookmark, op.DeleteRecords} {
		want := op.Reply{Code: op.BadRequest}
		if kind == op.DeleteRecords {
			want.Position.Offset = -1 // there is no low watermark
		}
		for _, r := range []op.Request{{Session: 1}, {Sequence: 1}} {
			r.Kind, r.Payloads, r.Max, r.AutoCommit = kind, []op.Payload{"b"}, 1, kind == op.Poll
			require.Equal(t, want, c.do(&r), kind)
		}
	}
}

func TestVariantsPrintAsTheyAreRead(t *testing.T) {
	for _, list := range []string{"", "keep-floor", "tagged-bookmarks,keep-floor,retry-sync"} {
		v, err := ParseVariants(list)
		require.NoError(t, err)
		require.Equal(t, list, v.String())
	}
	v, err := ParseVariants("retry-sync,tagged-bookmarks")
	require.NoError(t, err)
	require.Equal(t, Variants{TaggedBookmarks: true, RetrySync: true}, v)
	_, err = ParseVariants("keep-floor,")
	require.EqualError(t, err, `variant "": must be one of tagged-bookmarks, keep-floor, retry-sync, in-place`)
}
