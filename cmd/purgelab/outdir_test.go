package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReservedDirectoriesDiffer(t *testing.T) {
	parent := t.TempDir()
	first, release, err := reserveDir(parent, "nats")
	require.NoError(t, err)
	second, _, err := reserveDir(parent, "nats")
	require.NoError(t, err)
	require.Equal(t, first+"-2", second)
	release()
	require.NoDirExists(t, first)
	require.DirExists(t, second)
}
