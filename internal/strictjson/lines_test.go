package strictjson

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLinesKeepTheirNumbers(t *testing.T) {
	in := NewLines(strings.NewReader("\ufeff\r\n{\"a\":1}\r\n \t\n\ufeff{\"a\":2}"))
	got := map[int]string{}
	for in.Scan() {
		got[in.Number()] = string(in.Bytes())
	}
	require.NoError(t, in.Err())
	require.Equal(t, map[int]string{2: `{"a":1}`, 4: `{"a":2}`}, got)
}
