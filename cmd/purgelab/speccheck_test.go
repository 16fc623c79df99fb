package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// interrupter ends a command as soon as it has printed its estimate.
type interrupter struct {
	text   bytes.Buffer
	cancel func()
}

func (w *interrupter) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("of processor time")) {
		w.cancel()
	}
	return w.text.Write(p)
}

func TestInterruptedSpecCheckCountsTheRest(t *testing.T) {
	suite.Integration(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &interrupter{cancel: cancel}
	require.Equal(t, exitUndecided, execute(ctx, []string{"spec", "check"}, out, out))
	require.Regexp(t, `(?s)checking \d+ models of the smoke tier: about \d+m.* 0 undecided, \d+ not run;`, out.text.String())
	require.Less(t, strings.Count(out.text.String(), "\n"), 10)
}
