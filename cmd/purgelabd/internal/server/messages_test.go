package server

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/stretchr/testify/require"

	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// The largest commands and replies of the metadata plane name every partition.
func TestLargestControlMessagesFit(t *testing.T) {
	const most32, most64 = math.MaxUint32, math.MaxUint64
	one := meta.Result{Partition: most32, Code: op.PolicyViolation, Incarnation: most32, Serial: most32, Generation: most32, Session: most64}
	command := &meta.Request{Name: strings.Repeat("a", MaxNameBytes), Sessions: slices.Repeat([]op.Session{most64}, MaxPartitions)}
	for _, c := range []control{
		{Query: &query{Command: command}},
		{Result: &result{Command: meta.Reply{Results: slices.Repeat([]meta.Result{one}, MaxPartitions)}}},
	} {
		body, err := cbor.Marshal(c)
		require.NoError(t, err)
		_, got, err := decodePeerMessage(2, 1, append([]byte{kindControl}, body...))
		require.NoError(t, err)
		require.Equal(t, &c, got)
	}
}

func FuzzPeerMessage(f *testing.F) {
	purge := &op.Request{Kind: op.Purge, Intent: 3}
	for _, c := range []control{
		{Report: &meta.Request{Kind: meta.ReportStanding, Standing: &meta.Standing{Machine: 2}}},
		{ID: 1, Query: &query{Purge: purge}},
		{ID: 2, Query: &query{}},
		{ID: 3, Query: &query{Purge: &op.Request{Kind: op.Append}}},
		{ID: 4, Result: &result{Command: meta.Reply{Results: []meta.Result{{Generation: 3}}}}},
	} {
		body, err := cbor.Marshal(c)
		require.NoError(f, err)
		f.Add(append([]byte{kindControl}, body...))
	}
	for from := 2; from <= 3; from++ {
		b, err := node.AppendMessage([]byte{kindReplica}, &replica.Message{From: from, To: 1, Join: 9})
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		switch m, c, err := decodePeerMessage(2, 1, payload); {
		case err != nil:
		case m != nil:
			require.Equal(t, [2]int{2, 1}, [2]int{m.From, m.To})
		case c.Query != nil && c.Query.Command == nil:
			require.Equal(t, op.Purge, c.Query.Purge.Kind)
		}
	})
}
