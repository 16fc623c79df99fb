package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe"
)

func probeHelp(t *testing.T, args ...string) string {
	var out strings.Builder
	root := newRootCmd()
	root.SetOut(&out)
	root.SetArgs(slices.Concat([]string{"probe"}, args, []string{"--help"}))
	require.NoError(t, root.Execute())
	return out.String()
}

func TestSweepHelpShowsEachFlagOnce(t *testing.T) {
	var out strings.Builder
	require.Equal(t, exitPass, execute(t.Context(), []string{"sweep", "--help"}, &out, &out))
	newSweepCmd().Flags().VisitAll(func(f *pflag.Flag) { require.Equal(t, 1, strings.Count(out.String(), "\n  --"+f.Name+" "), f.Name) })
}

func TestProbeHelpShowsOneTarget(t *testing.T) {
	var all string
	for _, target := range probe.Targets() {
		require.Contains(t, probeHelp(t), "\n  "+target+" ")
		help := probeHelp(t, target)
		require.LessOrEqual(t, strings.Count(help, "\n"), 80, target)
		for _, s := range probe.Settings(target) {
			require.Contains(t, help, "\n  "+s.Name+"=", target)
		}
		all += help
	}
	newProbeCmd().Flags().VisitAll(func(f *pflag.Flag) { require.Contains(t, all, "\n  --"+f.Name+" ") })
	require.NotContains(t, probeHelp(t, "nats"), "segment-bytes")
	require.NotContains(t, probeHelp(t, "--nodes", "3", "nats"), "--design")
}
