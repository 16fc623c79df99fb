package codec

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/framed"
)

// Decode accepts arrays that are longer than the CBOR library's default limit of 131,072 elements.
func TestLargeValuesDecode(t *testing.T) {
	type value struct {
		List  []string
		Table map[int]bool
	}
	in := value{Table: map[int]bool{}}
	for i := range 140_000 {
		in.List, in.Table[i] = append(in.List, "\xff"), true
	}
	var out value
	require.NoError(t, Decode(Encode(in), &out))
	require.Equal(t, in, out)
}

func TestDeclaredLengthIsBoundedByTheInput(t *testing.T) {
	var list []string
	require.Error(t, Decode([]byte("\x9a\x7f\xff\xff\xff"), &list))
	require.Nil(t, list)
}

func TestLaterVersionIsRefused(t *testing.T) {
	var n int
	err := Decode(append([]byte("\xd9\x50\x02"), Encode(7)...), &n)
	require.ErrorIs(t, err, framed.ErrVersion)
	require.ErrorContains(t, err, "version 2; this build reads version 1")
}

func TestEncodePanicsOnAnUnsupportedType(t *testing.T) {
	require.PanicsWithError(t, "codec: cbor: unsupported type: func()", func() { Encode(func() {}) })
}
