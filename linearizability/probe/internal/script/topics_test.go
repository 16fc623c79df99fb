package script

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScriptWithSeveralTopicsRoundTrips(t *testing.T) {
	text := header + "\ntarget nats\nnodes 1\n\nappend m1\nkill all\n" + ownSteps + "\npoll max=1 strategy=first\n" +
		"\nother-topic before\nset blocks=small\nappend m1\nkill all\n\nother-topic before\nkill all\n"
	s, err := Parse("two.txt", text)
	require.NoError(t, err)
	require.Equal(t, text, s.String())
	require.Len(t, s.Topics(), 3)
	require.Len(t, s.WithoutOwnSteps().Steps, 2)

	for steps, message := range map[string]string{
		"purge; other-topic":                              "other-topic takes one of",
		"purge; other-topic before; other-topic after":    "one order for all its topics",
		"purge; kill all; other-topic after; purge":       "all must have the same faults",
		"purge; other-topic after; nodes 3":               "nodes must precede the steps",
		"other-topic after; purge":                        "the script has no steps",
		"append m1; other-topic after; purge at=m1":       "no earlier step appends m1",
		"wipe follower; other-topic after; wipe follower": "can have only one topic",
	} {
		_, err := Parse("two.txt", header+"\n"+strings.ReplaceAll(steps, "; ", "\n"))
		require.ErrorContains(t, err, message)
	}
}
