package traffic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestOnlyIntactPaddingIsRemoved(t *testing.T) {
	traffic := &Traffic{options: Options{PayloadBytes: 1000}}
	unpadded := func(p op.Payload) op.Payload {
		records := []operation.Record{{Payload: p}}
		traffic.unpad(records)
		return records[0].Payload
	}
	padded := traffic.pad("m1")
	require.EqualValues(t, "m1", unpadded(padded))
	for _, changed := range []op.Payload{"m1", padded[:999], padded + filler, padded[:600] + "x" + padded[601:]} {
		require.NotEqualValues(t, "m1", unpadded(changed))
	}
}
