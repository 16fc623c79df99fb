package driver

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/play"
)

// WithOwnFaults turns an adapter with the feature Directory into one that seems to inject the faults itself, so that
// one log tests both protocols.
func WithOwnFaults(t *testing.T, log client.Adapter) client.Func {
	declared, err := client.Hello(t.Context(), log)
	require.NoError(t, err)
	dir, err := inject.Mount(log, declared, &inject.Traits{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, dir.Close(context.Background())) })
	return func(q adapter.Request) adapter.Reply {
		if q.Do == adapter.Hello {
			features := slices.DeleteFunc(slices.Clone(declared.Features), func(f adapter.Feature) bool { return f == adapter.Directory })
			return adapter.Reply{Result: adapter.OK, Suites: declared.Suites, Features: features}
		}
		reply, _, err := dir.Ask(t.Context(), q, inject.Aim{})
		require.NoError(t, err)
		return reply
	}
}

// RunAsConcurrent runs a case as if the log had made calls from background threads.
func RunAsConcurrent(t *testing.T, log client.Adapter, c play.Case) *explain.Report {
	declared, err := client.Hello(t.Context(), log)
	require.NoError(t, err)
	traits := &inject.Traits{}
	dir, err := inject.Mount(log, declared, traits)
	require.NoError(t, err)
	defer func() { require.NoError(t, dir.Close(context.Background())) }()
	traits.Concurrent.Store(true)
	report, err := runWith(t.Context(), []inject.Injector{dir}, declared, []play.Case{c}, play.Options{SegmentLimit: 1 << 10}, nil)
	require.NoError(t, err)
	return report
}
