package replica

import (
	"testing"

	fuzz "github.com/google/gofuzz"
	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// A command that the leader executes from memory equals, in every field, the one that followers
// decode from the log.
func TestCommandsComeBack(t *testing.T) {
	f := fuzz.NewWithSeed(1).NilChance(0.3).NumElements(1, 4)
	for range 2000 {
		var c command
		f.Fuzz(&c)
		got, err := decodeCommand(2, encodeCommand(&c))
		require.NoError(t, err)
		require.Equal(t, &c, got)
	}
}

func TestOnlyAResumedBatchIsOfVersion2(t *testing.T) {
	for _, resume := range []bool{false, true} {
		_, tagged := codec.CutVersion2(encodeCommand(&command{Request: op.Request{Kind: op.Append, Batch: &op.Batch{Resume: resume}}}))
		require.Equal(t, resume, tagged)
	}
}

// A leader frees its copy of a proposal once the op is committed, whether it was applied from
// memory or read back from the journal.
func TestProposalsAreForgotten(t *testing.T) {
	r := &proposer{origin: 7}
	var data [][]byte
	for n := uint64(1); n <= 6; n++ {
		c := &command{Origin: 7, Number: n, Request: op.Request{Kind: op.Append, Payloads: []op.Payload{"m"}}}
		data = append(data, encodeCommand(c))
		r.pending = append(r.pending, proposal{data[n-1], c})
	}
	first := r.pending[0].c
	c, err := r.commandOf(2, append([]byte(nil), data[0]...)) // raft copies a proposal
	require.NoError(t, err)
	require.Same(t, first, c)
	require.Len(t, r.pending, 5)

	other, err := r.commandOf(3, encodeCommand(&command{Origin: 8, Number: 9}))
	require.NoError(t, err)
	require.EqualValues(t, 9, other.Number)
	require.Len(t, r.pending, 5, "of another replica")

	c, err = r.commandOf(4, append([]byte(nil), data[3]...))
	require.NoError(t, err)
	require.EqualValues(t, 4, c.Number)
	require.Len(t, r.pending, 2, "those before it were lost")
}

func TestLeaderAppliesWhatItProposed(t *testing.T) {
	c := newCluster(t, 1, 0)
	c.elect()
	req := &op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}}
	c.ask(req)
	req.Payloads[0] = "reused"
	c.settle()
	require.Equal(t, "ok i1:g0:0 a", c.first())
}
