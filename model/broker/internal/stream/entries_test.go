package stream

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/broker/internal/machine"
)

// Each list behaves like a plain slice, also after later lists were derived from it.
func TestEntryList(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	lists, want, end := []entryList{{}}, [][]machine.Entry{nil}, int64(0)
	for range 150 {
		from := max(len(lists)-1-r.IntN(2), 0)
		l, plain := lists[from], slices.Clone(want[from])
		switch n := r.IntN(len(plain) + 1); r.IntN(6) {
		case 0:
			if len(plain) > 0 {
				l, plain = l.withoutBelow(plain[n/8].Offset), plain[n/8:]
			}
		case 1, 2:
			to := min(n+r.IntN(100), len(plain))
			l = l.without(plain[n:to]...)
			plain = slices.Delete(plain, n, to)
		default:
			for range r.IntN(100) {
				end += 1 + r.Int64N(2)
				e := machine.Entry{Offset: end, Message: &machine.Message{At: end}}
				l, plain = l.with(e), append(plain, e)
			}
		}
		lists, want = append(lists, l), append(want, plain)
	}
	for n, l := range lists {
		require.Equal(t, len(want[n]), l.len())
		require.True(t, slices.Equal(want[n], l.all()), "list %d", n)
		for i, e := range want[n] {
			require.True(t, l.at(i) == e && l.countBelow(e.Offset) == i && l.count(e.Offset, "") == len(want[n])-i, "list %d, entry %d", n, i)
		}
		for _, e := range want[max(n-3, 0)] {
			_, found := l.find(e.Message)
			require.Equal(t, slices.Contains(want[n], e), found)
		}
	}
}
