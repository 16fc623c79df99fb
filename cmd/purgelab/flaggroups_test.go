package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

// A grouped help shows only the flags that its groups name, so a flag without a group would be hidden.
func TestEachFlagHasOneGroup(t *testing.T) {
	for name, groups := range map[string][]flagGroup{"sweep": sweepFlagGroups, "probe": probeFlagGroups} {
		cmd, _, err := newRootCmd().Find([]string{name})
		require.NoError(t, err)
		var declared, grouped []string
		for _, set := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
			set.VisitAll(func(f *pflag.Flag) { declared = append(declared, f.Name) })
		}
		for _, group := range groups {
			grouped = append(grouped, group.flags...)
		}
		require.ElementsMatch(t, declared, grouped, name)
	}
}

func TestHelpBeginsWithTheMostUsedFlags(t *testing.T) {
	for _, args := range [][]string{{"sweep"}, {"probe"}, {"probe", "kafka"}} {
		beforeFlags, _, found := strings.Cut(helpOf(t, args...), ":\n  --")
		require.True(t, found, "%v shows no flag", args)
		require.True(t, strings.HasSuffix(beforeFlags, "\n"+mostUsedFlags), "%v:\n%s", args, beforeFlags)
	}
}
