package textfile

import (
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// TestUTF16 reads every sequence of up to four code units of a small alphabet, whole and with a
// further byte, and also where it straddles the end of the decoder's buffer.
func TestUTF16(t *testing.T) {
	sequences := [][]uint16{nil}
	for i := 0; len(sequences[i]) < 4; i++ {
		for _, unit := range []uint16{'a', 0xfffd, 0xfeff, 0xd83d, 0xde00} {
			sequences = append(sequences, append(slices.Clone(sequences[i]), unit))
		}
	}
	for _, units := range sequences {
		valid := slices.Equal(units, utf16.Encode(utf16.Decode(units)))
		for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
			for _, padding := range []int{0, 2045} {
				var input []byte
				for _, unit := range slices.Concat([]uint16{0xfeff}, slices.Repeat([]uint16{'.'}, padding), units) {
					input = order.AppendUint16(input, unit)
				}
				for _, tail := range []string{"", "\xfd"} {
					var r io.Reader = strings.NewReader(string(input) + tail)
					if padding == 0 {
						r = iotest.OneByteReader(r)
					}
					got, err := io.ReadAll(NewReader(r))
					require.NoError(t, err, "%x", units)
					if valid && tail == "" {
						require.Equal(t, strings.Repeat(".", padding)+string(utf16.Decode(units)), string(got), "%x", units)
					} else {
						require.Contains(t, string(got), "\ufffd", "%x", units)
					}
				}
			}
		}
	}
}

func TestEarlyReadErrorIsKept(t *testing.T) {
	_, err := io.ReadAll(NewReader(iotest.TimeoutReader(iotest.OneByteReader(strings.NewReader("text")))))
	require.ErrorIs(t, err, iotest.ErrTimeout)
}
