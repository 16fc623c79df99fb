package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// interruptible is a context that calls its function now whenever it is polled, and cancels itself
// once that function returns true.
type interruptible struct {
	context.Context
	stop context.CancelFunc
	mu   sync.Mutex
	now  func() bool
}

func interruptWhen(now func() bool) *interruptible {
	ctx, stop := context.WithCancel(context.Background())
	return &interruptible{Context: ctx, stop: stop, now: now}
}

// interruptAfter returns a context that is cancelled after n calls of Err.
func interruptAfter(n int) *interruptible {
	return interruptWhen(func() bool { n--; return n == 0 })
}

func (c *interruptible) Err() error {
	c.mu.Lock()
	if c.now() {
		c.stop()
	}
	c.mu.Unlock()
	return c.Context.Err()
}

// malformedPurge returns a history whose only error is one purge reply that is invalid on its own.
// For such an error the checker does not name the operations involved, so the minimizer has to find
// them by searching.
func malformedPurge() []byte {
	var b bytes.Buffer
	for i := range 12 {
		f, request, position := "list-offsets", `"which":"latest"`, "i1:g0:0"
		if i == 11 {
			f, request, position = "purge", "", "i1:g1:5"
		}
		fmt.Fprintf(&b, `{"process":0,"type":"invoke","f":%q,"value":{%s},"time":%d}`+"\n", f, request, 2*i+1)
		fmt.Fprintf(&b, `{"process":0,"type":"ok","f":%q,"value":{"position":%q},"time":%d}`+"\n", f, position, 2*i+2)
	}
	return b.Bytes()
}

// Wherever an interrupt stops the minimization of a history, repeating the command gives the same
// result as an uninterrupted one.
func TestInterruptedHistory(t *testing.T) {
	dir := t.TempDir()
	whole := filepath.Join(dir, "whole.jsonl")
	require.NoError(t, os.WriteFile(whole, malformedPurge(), 0o644))
	out, tried := filepath.Join(dir, "small.jsonl"), filepath.Join(dir, "small.jsonl.tried")
	args := []string{"minimize", whole, "--jobs", "1", "--out", out}
	var want bytes.Buffer
	require.Equal(t, exitPass, execute(context.Background(), args, &want, io.Discard), want.String())
	smallest, err := os.ReadFile(out)
	require.NoError(t, err)
	require.NoError(t, os.Remove(out))

	kept, nothing, larger := 0, 0, 0
	for n, code := 1, exitUndecided; code != exitPass; n++ {
		var text, log bytes.Buffer
		code = execute(interruptAfter(n), args, &text, &log)
		if code == exitPass {
			require.Equal(t, want.String(), text.String())
			break
		}
		require.Equal(t, exitUndecided, code, "interrupted at %d: %s", n, log.String())
		switch {
		case fileExists(out):
			kept++
			require.Contains(t, text.String(), "verdict   undecided: interrupted; repeat the command to shrink it further\n")
			require.FileExists(t, tried)
			require.Equal(t, exitViolated, execute(context.Background(), []string{"check", out}, io.Discard, io.Discard))
			now, err := os.ReadFile(out)
			require.NoError(t, err)
			if len(now) > len(smallest) {
				larger++
			}
		default:
			nothing++
			require.Empty(t, text.String())
		}
		text.Reset()
		require.Equal(t, exitPass, execute(context.Background(), args, &text, io.Discard))
		require.Equal(t, want.String(), text.String(), "interrupted at %d", n)
		now, err := os.ReadFile(out)
		require.NoError(t, err)
		require.Equal(t, string(smallest), string(now))
		require.NoFileExists(t, tried)
		require.NoError(t, os.Remove(out))
	}
	require.Positive(t, nothing)
	require.Positive(t, kept)
	require.Positive(t, larger)
}

// The progress that the minimization of a history saved under one broker contract is not reused under
// another.
func TestOtherWorkDoesNotGoOn(t *testing.T) {
	dir := t.TempDir()
	whole := filepath.Join(dir, "whole.jsonl")
	require.NoError(t, os.WriteFile(whole, malformedPurge(), 0o644))
	tried := filepath.Join(dir, "whole-min.jsonl.tried")
	args := []string{"minimize", whole, "--jobs", "1"}
	hasResult := func() bool {
		text, _ := os.ReadFile(tried)
		return bytes.Count(text, []byte("\n")) > 1
	}
	for n := 1; !hasResult(); n++ {
		require.Equal(t, exitUndecided, execute(interruptAfter(n), args, io.Discard, io.Discard))
	}
	var log bytes.Buffer
	args = append(args, "--allow", "short-polls")
	require.Equal(t, exitUsage, execute(context.Background(), args, io.Discard, &log))
	require.Contains(t, log.String(), "whole.jsonl by restart, allowing short-polls")
	require.Equal(t, exitPass, execute(context.Background(), append(args, "--force"), io.Discard, io.Discard))
	require.NoFileExists(t, tried)
}
