package models

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

func TestCounterexamplesAreShortAndCaptioned(t *testing.T) {
	suite.Integration(t)
	tool := sharedTLC(t)
	check := func(mode, config string) (o Outcome, steps []string) {
		cfg := writeFile(t, filepath.Join(t.TempDir(), "Retry.cfg"), config)
		m := Model{Module: "Retry.tla", Cfg: cfg, Mode: mode, Expect: ExpectPass, Seconds: 1, Count: 50, Steps: 80, Seed: 1}
		o = checkOne(t.Context(), tool, m, Options{Dir: "testdata/retry", Shorten: true})
		require.Equal(t, tlc.Fail, o.Verdict, o.Problem)
		for _, s := range o.Result.Trace[1:] {
			steps = append(steps, fmt.Sprintf("%s|%s|%s", s.Action, s.Caption, strings.Join(s.Effects, ";")))
		}
		return o, steps
	}
	needed := []string{"Tick||", "Tick||", "Send||sent: + offsets 0..1", "Take|the request locks the first row|lock 0: free → held"}

	o, steps := check("simulate", "SPECIFICATION Spec INVARIANT Early")
	require.ElementsMatch(t, needed, steps)
	require.Greater(t, o.Sample.ShortenedFrom, len(o.Result.Trace))
	require.Equal(t, "row 0 is locked late", o.Harm.Summary())

	// Without the ticks, the loop would not be fair.
	o, steps = check("check", "SPECIFICATION Fair PROPERTY Answered")
	require.ElementsMatch(t, append(needed, "TimeOut|the request times out in row 1|lock 0: held → free", "Back to state||"), steps)
	require.Equal(t, 5, o.Result.Trace[6].Back)
	require.Regexp(t, `^from step \d on, it is never true that the request is answered$`, o.Harm.Never)
}
