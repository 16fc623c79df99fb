package kafkacase

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompareNamesEachWrongFact(t *testing.T) {
	c := &Case{Steps: []Step{{Command: "delete-records", Answer: "t 0: OFFSET_OUT_OF_RANGE low=-1\nt 1: ok low=2"}}}
	low, minor := Difference{Fact: `low=2 beside "t 1: ok"`}, Difference{Fact: `low=-1 beside "t 0: OFFSET_OUT_OF_RANGE"`, Minor: true}
	for answer, want := range map[string][]Difference{
		"t 0: OFFSET_OUT_OF_RANGE low=-1\nt 1: ok low=2":                nil,
		"t 0: OFFSET_OUT_OF_RANGE low=-1\nt 1: ok low=?":                nil,
		"t 0: OFFSET_OUT_OF_RANGE low=0\nt 1: ok low=2":                 {minor},
		"t 0: OFFSET_OUT_OF_RANGE low=0\nt 1: ok low=3":                 {low, minor},
		"t 0: ok low=-1\nt 1: ok low=2":                                 {{Fact: `"t 0: OFFSET_OUT_OF_RANGE"`}, minor},
		"t 0: OFFSET_OUT_OF_RANGE low=-1":                               {{Fact: `"t 1: ok"`}, low},
		"t 0: OFFSET_OUT_OF_RANGE low=-1\nt 1: ok low=2\nt 1: ok low=2": {{Fact: "no further line"}},
		"t 1: ok low=2\nt 0: OFFSET_OUT_OF_RANGE low=-1":                {{Fact: "its lines in this order"}},
	} {
		require.Equal(t, want, c.Compare([]string{answer}), answer)
	}
}

func TestCasesNameKnownCommandsAndFeatures(t *testing.T) {
	for _, cases := range [][]*Case{Cases, Features} {
		for _, c := range cases {
			require.Same(t, c, Find(cases, c.Name))
			require.NotEmpty(t, c.Steps, c.Name)
			for _, need := range c.Needs {
				require.NotNil(t, Find(Features, need), need)
			}
			for _, step := range c.Steps {
				require.Contains(t, commands, strings.Fields(step.Command)[0])
			}
		}
	}
}

func TestAWaiverAcceptsOnlyItsDifference(t *testing.T) {
	for _, c := range []struct{ waiver, command, kafka, accepted, wrong string }{
		{EmptyBeyondEnd, "fetch beyond-end", "OFFSET_OUT_OF_RANGE", "ok", "ok\n0 a"},
		{ProduceLogStart, "produce", "ok offset=2 start=1", "ok offset=2 start=0", "ok offset=3 start=1"},
		{FetchBounds, "produce", "ok start=1", "ok start=-1", "INVALID_RECORD start=1"},
		{FetchBounds, "fetch", "ok start=1 stable=2", "ok start=0 stable=2", "ok start=1 stable=0"},
		{KeysAndHeaders, "fetch", "ok\n0 a key=k headers=h:a", "ok\n0 a key= headers=", "ok"},
	} {
		strict := &Case{Steps: []Step{{Command: c.command, Answer: c.kafka}}}
		require.NotEmpty(t, strict.Compare([]string{c.accepted}), c)
		require.Empty(t, strict.Under([]string{c.waiver}).Compare([]string{c.accepted}), c)
		require.NotEmpty(t, strict.Under([]string{c.waiver}).Compare([]string{c.wrong}), c)
	}
}
