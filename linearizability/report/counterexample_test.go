package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

func TestMessagesOfOneReplica(t *testing.T) {
	parse := func(text string) tlc.Value {
		v, err := tlc.ParseValue(text)
		require.NoError(t, err)
		return v
	}
	// The start lies inside the first batch, and replay has not reached the last.
	mem := parse("[applied |-> 3, gen |-> 1, start |-> 1]")
	const segs = "<<[op |-> 1, base |-> 0, n |-> 3], [op |-> 3, base |-> 3, n |-> 1], [op |-> 4, base |-> 4, n |-> 1]>>"
	for disk, want := range map[string]string{
		"[gone |-> {}, dirs |-> (0 :> [segs |-> " + segs + "] @@ 1 :> [segs |-> <<>>])]": "none",
		"[gone |-> {}, dirs |-> <<[segs |-> " + segs + "], [segs |-> <<>>]>>]":           "m1 at 1..2, m3 at 3",
		"[segs |-> [es |-> " + segs + "]]":                                               "m1 at 1..2, m3 at 3",
		"[gone |-> {1}, segs |-> " + segs + "]":                                          "m3 at 3",
	} {
		stored, ok := segmentsInUse(mem, parse(disk))
		require.True(t, ok, disk)
		require.Equal(t, want, modelMessages(mem, stored), disk)
	}
}
