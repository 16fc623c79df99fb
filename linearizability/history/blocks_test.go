package history

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A history of many blocks keeps its order and its line numbers, and an unusual last line
// is noticed.
func TestReadCanonicalInBlocks(t *testing.T) {
	var text strings.Builder
	for n := 1; text.Len() < 6*blockBytes; n++ {
		fmt.Fprintf(&text, `{"process":1,"type":"invoke","f":"append","value":{"payloads":["m%d"]},"time":%d}`+"\n\n", n, 2*n)
		fmt.Fprintf(&text, `{"process":1,"type":"ok","f":"append","value":{"position":"i1:g0:%d"},"time":%d}`+"\n", n, 2*n+1)
	}
	want, err := ReadOps("history", strings.NewReader(text.String()))
	require.NoError(t, err)
	got, ok := ReadCanonical(strings.NewReader(text.String()))
	require.True(t, ok)
	require.Equal(t, want, got)
	_, ok = ReadCanonical(strings.NewReader(text.String() + "{"))
	require.False(t, ok)
}
