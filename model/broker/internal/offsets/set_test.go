package offsets

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each set holds exactly what was added to it, also after later sets were derived from it.
func TestSet(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	sets, want, all := []*Set{nil}, []map[int64]bool{{}}, []int64{-1}
	for bits := range 62 {
		from := r.IntN(len(sets))
		added, contents := []int64{r.Int64N(1 << bits), r.Int64N(1 << bits), r.Int64N(100)}, maps.Clone(want[from])
		slices.Sort(added)
		for _, offset := range added {
			contents[offset], all = true, append(all, offset, offset+1)
		}
		sets, want = append(sets, sets[from].With(added)), append(want, contents)
	}
	for n, s := range sets {
		for _, offset := range all {
			require.Equal(t, want[n][offset], s.Has(offset), "set %d, offset %d", n, offset)
		}
	}
}
