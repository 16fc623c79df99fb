package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors/driver/client"
)

func TestExitErrorQuotesTheCause(t *testing.T) {
	for stderr, want := range map[string]string{
		"found 2 WALs\nno space left on device":        "no space left on device",
		"thread 'main' panicked at main.rs:3:\nno log": `thread 'main' panicked at main.rs:3:\nno log`,
	} {
		require.EqualError(t, &client.ExitError{Status: "exit status 1", Stderr: stderr}, "the adapter ended with exit status 1: "+want)
	}
}
