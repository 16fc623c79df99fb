package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe"
)

func TestSweepHelpShowsEachFlagOnce(t *testing.T) {
	var out strings.Builder
	require.Equal(t, exitPass, execute(t.Context(), []string{"sweep", "--help"}, &out, &out))
	newSweepCmd().Flags().VisitAll(func(f *pflag.Flag) { require.Equal(t, 1, strings.Count(out.String(), "\n  --"+f.Name+" "), f.Name) })
}

func TestProbeHelpShowsOneTarget(t *testing.T) {
	var all string
	for _, target := range probe.Targets() {
		require.Contains(t, helpOf(t, "probe"), "\n  "+target+" ")
		help := helpOf(t, "probe", target)
		require.LessOrEqual(t, strings.Count(help, "\n"), 80, target)
		for _, s := range probe.Settings(target) {
			require.Contains(t, help, "\n  "+s.Name+"=", target)
		}
		all += help
	}
	newProbeCmd().Flags().VisitAll(func(f *pflag.Flag) { require.Contains(t, all, "\n  --"+f.Name+" ") })
	require.NotContains(t, helpOf(t, "probe", "nats"), "segment-bytes")
	require.NotContains(t, helpOf(t, "probe", "--nodes", "3", "nats"), "--design")
}
