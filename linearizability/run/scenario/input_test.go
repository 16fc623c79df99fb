package scenario

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMeaninglessLinesAreRefused(t *testing.T) {
	for steps, want := range map[string]string{
		"arm r1 crash before jornal\n":           `6:21: unknown fault label "jornal": must be one of bookmark,`,
		"fault r1 no-space label=purge.begun\n":  `6:25: unknown fault label "purge.begun": must be one of purge.begin,`,
		"arm r1 crash after journal.sync.x\n":    `must be one of journal.append,`,
		"latest -> 0\n~~ banana\n":               `7:4: "banana" is not an answer to latest`,
		"latest -> 0\n~~ 1 or 2\n":               `"1 or 2" is not an answer to latest`,
		"begin purge\nend -> start 0\n~~ 0: a\n": `"0: a" is not an answer to purge`,
		"end -> 0\n~~ 1\n":                       "the client has sent no request",
		"poll first -> 0: a\n~~ 0..2: a b\n":     "one offset per message",
		"append a b -> 0..1\n~~ 2..1\n":          "the range must ascend",
		"append a b -> 0..":                      "the file may be cut off",
		"appe":                                   "the file may be cut off",
	} {
		_, err := Parse("f.txt", head+steps)
		require.ErrorContains(t, err, want, steps)
	}
}

func TestRealAnswersAreWellFormed(t *testing.T) {
	for _, s := range own(t) {
		for i, step := range s.Steps {
			if step.asks {
				parsed := &Scenario{Steps: s.Steps[:i+1]}
				require.NoError(t, parsed.checkAnswer(&reader{file: s.File, line: step.Line}, 1, &step, step.Want))
			}
		}
	}
}

func TestBlankLinesInTheHeader(t *testing.T) {
	s, err := Parse("f.txt", "scenario: x\n\nsays: purge works\n\ndesign: ordered\n\njournal: 200\n\nsegment: latest -> 0")
	require.NoError(t, err)
	require.Equal(t, "purge works", s.Says)
	require.Equal(t, 200, s.Journal)
	require.Equal(t, []string{"segment"}, s.clients)
	require.Equal(t, 9, s.Steps[0].Line)
}

func TestFaultsMustFire(t *testing.T) {
	const (
		arm   = "arm r1 crash before segment.roll\n"
		fault = "fault r1 fail-before label=segment.roll\n"
		write = "begin append a\nwait 500\n"
	)
	for steps, unfired := range map[string][]int{
		arm + write:                         nil,
		fault + write:                       nil,
		write + arm:                         {2},
		arm + arm + write:                   {0},
		fault + fault + write:               {1},
		fault + "mend r1\n" + fault + write: {0},
	} {
		s, err := Parse("f.txt", head+steps)
		require.NoError(t, err)
		r := Play(t.Context(), s, s.Ways()[0], false)
		require.Equal(t, unfired, r.Unfired, steps)
		if unfired == nil {
			require.Empty(t, r.Trouble(), steps)
		} else {
			require.Contains(t, r.Trouble(), "the fault never fired", steps)
		}
	}
}
