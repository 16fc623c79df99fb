package traffic

import (
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestOnlyIntactPaddingIsRemoved(t *testing.T) {
	traffic := &Traffic{options: Options{PayloadBytes: 1000}}
	padded := traffic.pad("m1")
	require.Len(t, padded, 1000)
	for read, want := range map[op.Payload]op.Payload{
		padded:                             "m1",
		"m1":                               "m1 without its padding",
		padded[:999]:                       "m1 changed from byte 999",
		padded + "x":                       "m1 changed from byte 1000",
		padded[:600] + "!" + padded[601:]:  "m1 changed from byte 600",
		padded[:3] + traffic.pad("m2")[3:]: "m1 changed from byte 3",
	} {
		records := []operation.Record{{Payload: read}}
		traffic.unpad(records)
		require.Equal(t, want, records[0].Payload)
	}
}

func TestPaddingDoesNotCompress(t *testing.T) {
	traffic := &Traffic{options: Options{PayloadBytes: 100_000}}
	both := []byte(traffic.pad("m1") + traffic.pad("m2"))
	//lint:ignore SA1019 NATS compresses with S2.
	require.GreaterOrEqual(t, len(s2.EncodeBest(nil, both)), len(both)*99/100)
}

func TestPaddingOfEverySize(t *testing.T) {
	for size := 1; size < 40; size++ {
		traffic := &Traffic{options: Options{PayloadBytes: size}}
		records := []operation.Record{{Payload: traffic.pad("m12")}}
		require.Len(t, records[0].Payload, max(size, 3))
		traffic.unpad(records)
		require.EqualValues(t, "m12", records[0].Payload)
	}
}
