package bugreport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerbatim(t *testing.T) {
	require.Equal(t, "`a 'b'`", verbatim("a 'b'"))
	require.Equal(t, "    a '`b`\n    c'\n\nThat command", verbatim("a '`b`\nc'"))
}
