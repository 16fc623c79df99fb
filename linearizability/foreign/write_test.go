package foreign

import (
	"bufio"
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"purgelab/model/operation"

	"github.com/stretchr/testify/require"
)

// Writing any sample history and reading it back gives the same operations, apart from process
// numbers, times and line numbers.
func TestWrittenIsRead(t *testing.T) {
	files, err := filepath.Glob("testdata/*/*.*")
	require.NoError(t, err)
	require.Greater(t, len(files), 30)
	for _, name := range files {
		f, err := os.Open(name)
		require.NoError(t, err)
		format, r := Detect(f)
		ops, err := Read(name, format, r)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		var b bytes.Buffer
		require.NoError(t, Write(&b, ops))
		got, err := Read("written", Purgelab, bufio.NewReader(&b))
		require.NoError(t, err, "%s\n%s", name, b.String())
		require.Equal(t, normalized(ops), normalized(got), name)
	}
}

// normalized returns a comparable form of operations: their contents in call order, each with the
// operations that had returned before it began.
func normalized(ops []operation.Op) (out []any) {
	type one struct {
		op   operation.Op
		over []string
	}
	ops = append([]operation.Op(nil), ops...)
	sortByCall(ops)
	for i := range ops {
		x := one{op: ops[i]}
		x.op.Missed = false // it stands for a poll that is no operation
		for k := range ops {
			if ops[k].Outcome != operation.Unknown && ops[k].Return < ops[i].Call {
				x.over = append(x.over, ops[k].F)
			}
		}
		x.op.Process, x.op.Line, x.op.Column, x.op.Call, x.op.Return = 0, 0, 0, 0, 0
		out = append(out, x)
	}
	return out
}

func sortByCall(ops []operation.Op) {
	slices.SortStableFunc(ops, func(a, b operation.Op) int { return cmp.Compare(a.Call, b.Call) })
}

func TestWriteKeepsEveryField(t *testing.T) {
	ops, err := read(t, CSV, `process,call,return,outcome,f,payloads,session,sequence,follows,strategy,at_time,from_start,intent,expected,accepted,code
1,1,2,,append,a,0,0,true,,,,,,,
1,3,4,fail,poll,,7,1,,timestamp,0,true,,,,offset-out-of-range
1,5,6,,purge,,,,,,,,2,i1:g1:4,true,
`)
	require.NoError(t, err)
	require.Zero(t, *ops[0].Ask.Sequence)
	require.Zero(t, *ops[1].Ask.Timestamp)
	require.True(t, ops[0].Follows && ops[1].FromStart)
	require.Equal(t, operation.Answered, ops[1].Outcome)
	require.Equal(t, operation.Accepted, ops[2].Outcome)
	require.Equal(t, operation.Ask{Intent: 2, Expected: &operation.Position{Incarnation: 1, Generation: 1, Ledger: operation.NoLedger, Offset: 4}}, ops[2].Ask)
	var b bytes.Buffer
	require.NoError(t, Write(&b, ops))
	got, err := read(t, Purgelab, b.String())
	require.NoError(t, err)
	require.Equal(t, normalized(ops), normalized(got))
}
