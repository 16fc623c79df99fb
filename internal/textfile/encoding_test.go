package textfile

import (
	"bufio"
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
		valid := len(units)
		for !slices.Equal(units[:valid], utf16.Encode(utf16.Decode(units[:valid]))) {
			valid--
		}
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
					require.Equal(t, strings.Repeat(".", padding)+string(utf16.Decode(units[:valid])), string(got), "%x", units)
					if valid == len(units) && tail == "" {
						require.NoError(t, err, "%x", units)
					} else {
						require.ErrorIs(t, err, ErrUTF16, "%x", units)
					}
				}
			}
		}
	}
}

func TestUTF8IsNotTransformed(t *testing.T) {
	for _, input := range []string{"text", BOM + "text"} {
		buffered := bufio.NewReader(strings.NewReader(input))
		require.Same(t, buffered, NewReader(buffered))
	}
}

func TestEarlyReadErrorIsKept(t *testing.T) {
	got, err := io.ReadAll(NewReader(iotest.TimeoutReader(iotest.OneByteReader(strings.NewReader("text")))))
	require.Equal(t, "t", string(got))
	require.ErrorIs(t, err, iotest.ErrTimeout)
}
