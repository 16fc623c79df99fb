package bugreport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func TestOnlyRegularAppendsShareARow(t *testing.T) {
	requests := func(rows string) (list []adapter.Request) {
		h := load(t, rows)
		for i := range h.Foreign {
			list = append(list, adapter.Request{Op: &h.Foreign[i]})
		}
		return list
	}
	describe := func(rows [][]adapter.Request) (texts []string) {
		for _, row := range rows {
			texts = append(texts, string(row[0].Ask.Payloads[0])+describeMessages(row, 0))
		}
		return texts
	}
	const two = "p,1,2,append,a;b,0,,,,,,\np,3,4,append,c,2,,,,,,\n"
	regular := requests(two + "p,5,6,append,d,3,,,,,,")
	require.Equal(t, []string{"a. Repeat that up to `d` (4 messages)"}, describe(rowsOf(regular, nil, nil)))
	require.Equal(t, []string{"a", "c", "d"}, describe(rowsOf(regular, regular[1].Op, nil)))
	require.Equal(t, " (1 message of 1000 bytes)", describeMessages(regular[2:], 1000))

	want := []string{"a. Repeat that up to `c` (3 messages)", "d"}
	for _, irregular := range []string{"p,5,6,append,d,2,,,,,,", "p,5,6,append,d,4,,,,,,", "p,5,,append,d,,,,,,,info"} {
		others, counterparts := requests(two+irregular), map[int]*operation.Op{}
		for _, q := range others {
			counterparts[q.Line] = q.Op
		}
		require.Equal(t, want, describe(rowsOf(others, nil, nil)), irregular)
		require.Equal(t, want, describe(rowsOf(regular, nil, counterparts)), irregular)
	}
}
