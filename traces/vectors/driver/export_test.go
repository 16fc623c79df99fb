package driver

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors/adapter"
)

// WithOwnFaults turns an adapter with the feature Directory into one that seems to inject the faults itself, so that
// one log tests both protocols.
func WithOwnFaults(t *testing.T, log Adapter) Func {
	declared, err := Hello(t.Context(), log)
	require.NoError(t, err)
	dir, err := mountDirectory(log, declared, &logTraits{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, dir.close(context.Background())) })
	return func(q adapter.Request) adapter.Reply {
		if q.Do == adapter.Hello {
			features := slices.DeleteFunc(slices.Clone(declared.Features), func(f adapter.Feature) bool { return f == adapter.Directory })
			return adapter.Reply{Result: adapter.OK, Suites: declared.Suites, Features: features}
		}
		reply, _, err := dir.ask(t.Context(), q, aim{})
		require.NoError(t, err)
		return reply
	}
}

// RunAsConcurrent runs a case as if the log had made calls from background threads.
func RunAsConcurrent(t *testing.T, log Adapter, c Case) *Report {
	declared, err := Hello(t.Context(), log)
	require.NoError(t, err)
	dir, err := mountDirectory(log, declared, &logTraits{})
	require.NoError(t, err)
	defer func() { require.NoError(t, dir.close(context.Background())) }()
	dir.threads.concurrent.Store(true)
	report, err := runWith(t.Context(), []injector{dir}, declared, []Case{c}, Options{SegmentLimit: 1 << 10})
	require.NoError(t, err)
	return report
}
