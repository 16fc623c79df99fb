package model

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/model/op"
)

// TestLogsThatBranch checks that appending to a log never changes the other logs that share
// its messages.
func TestLogsThatBranch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	logs, held := []log{{}}, [][]op.Record{nil}
	appends := 3000
	if !suite.Exhaustive() {
		appends = 500
	}
	for n := range appends {
		i := max(r.IntN(len(logs)), r.IntN(len(logs)))
		l, want := logs[i], held[i][:len(held[i]):len(held[i])]
		var batch []op.Payload
		for k := range 1 + r.IntN(40) {
			batch = append(batch, op.Payload(fmt.Sprint(n, "-", k)))
			want = append(want, op.Record{Payload: batch[k], Timestamp: op.Timestamp(n)})
		}
		logs, held = append(logs, l.append(batch, op.Timestamp(n))), append(held, want)
	}
	for i, l := range logs {
		require.Equal(t, len(held[i]), int(l.len()))
		var inPlace log
		for o, m := range held[i] {
			require.Equal(t, m, l.at(op.Offset(o)), "log %d, offset %d", i, o)
			inPlace = inPlace.append([]op.Payload{m.Payload}, m.Timestamp)
		}
		require.True(t, inPlace.equal(l))
	}
}
