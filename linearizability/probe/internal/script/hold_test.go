package script

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
)

func TestEditsKeepAHoldTogether(t *testing.T) {
	lines := []string{"append m1", "hold-call all read *.log nth=2 when=after", "append m2", "append m3", "read", "heal", "purge"}
	s, err := Parse("script", header+"\n"+strings.Join(lines, "\n"))
	require.NoError(t, err)
	require.Equal(t, 2, s.Clients())
	require.False(t, s.MayLowerLimit())
	require.Equal(t, lines, s.merged().withPlainFaults().hurried().Lines())
	require.Equal(t, lines[:5], s.Until([]Played{2: {Lines: []int{7}}}, check.Violation{Shown: []verdict.Shown{{Line: 7}}}).Lines())
	require.Equal(t, []string{"append m1", "append m2", "wait 400ms", "append m3", "purge"}, s.faultless().Lines())
}

func TestInvalidHolds(t *testing.T) {
	const pull = "\npoll strategy=next key=consumer-1"
	for steps, want := range map[string]string{
		"hold-call all open *":                       "a request must follow",
		"hold-call all open\npurge":                  "a path pattern",
		"hold-call all when=after\npurge":            "has no meaning",
		"hold-call all open * during=recovery":       "has no meaning",
		"hold-call all open *\npurge\n+1ms kill all": "cannot race while a call is held",
		"hold-call all open *" + pull + pull:         "share one connection",
		"kill-call all open *\npurge":                "one of the calls",
		"error-call all sql commit error=EIO\npurge": "[before after abort]",
	} {
		_, err := Parse("script", header+"\n"+steps)
		require.ErrorContains(t, err, want, steps)
	}
}
