package journal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFileNumber(t *testing.T) {
	for name, want := range map[string]uint32{"00000001.log": 1, "99999999.log": 99_999_999, "4294967295.log": 1<<32 - 1} {
		n, ok := fileNumber(name)
		require.True(t, ok, name)
		require.Equal(t, want, n)
	}
	for _, name := range []string{"start", "00000001", "1.log", "000000001.log", "+0000001.log", "00000001.log.tmp", "4294967296.log"} {
		_, ok := fileNumber(name)
		require.False(t, ok, name)
	}
}
