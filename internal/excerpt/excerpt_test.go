package excerpt

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHead(t *testing.T) {
	for text, want := range map[string]string{"": "", "aé€": "aé€", "aé€x": "aé€…", "\xff\xff\xff\xff": "\xff\xff\xff…"} {
		require.Equal(t, want, Head(text, 3))
	}
	require.Equal(t, "a b…", Line(" a\n\tb c", 3))
}
