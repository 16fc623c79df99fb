package traces

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A batch for one TLC run holds jobs up to the limit on steps. A job whose next steps alone exceed
// the limit gets a batch of its own.
func TestBatchesAreBounded(t *testing.T) {
	k := new(batchKind)
	for _, n := range []int{4, 6, 1, 30, 5, 5} {
		k.jobs = append(k.jobs, &job{kind: k, steps: make([]step, n)})
	}
	q := &queue{limit: 10, cut: func(j *job) int { return len(j.steps) }}
	var sizes [][]int
	for len(k.jobs) > 0 {
		var of []int
		for _, j := range q.batch(k) {
			of = append(of, j.to-j.from)
		}
		sizes = append(sizes, of)
	}
	require.Equal(t, [][]int{{4, 6}, {1}, {30}, {5, 5}}, sizes)
}
