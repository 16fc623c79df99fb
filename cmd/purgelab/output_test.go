package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTable(t *testing.T) {
	tab := table{header: []string{"name", "times", "note"}}
	tab.add("a", 7, "…")
	tab.add("long name", 1234, "x")
	var b bytes.Buffer
	require.NoError(t, tab.write(&b))
	require.Equal(t, "name       times  note\na              7  …\nlong name   1234  x\n", b.String())
}
