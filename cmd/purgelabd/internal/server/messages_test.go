package server

import (
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/stretchr/testify/require"

	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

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
