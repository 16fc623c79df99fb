package kafkacase

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompareNamesEachWrongFact(t *testing.T) {
	c := &Case{Steps: []Step{{Answer: "t 0: OFFSET_OUT_OF_RANGE low=-1\nt 1: ok low=2"}}}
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
