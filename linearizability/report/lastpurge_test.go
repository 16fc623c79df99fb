package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestLastPurge(t *testing.T) {
	purge := func(g op.Generation) Operation {
		return Operation{Name: "purge", removal: removal{intent: g, start: operation.At(0)}}
	}
	deletion := func(start int64) Operation {
		return Operation{Purges: true, removal: removal{start: operation.At(start)}}
	}
	inGeneration := Violation{Generation: 1}
	for name, c := range map[string]struct {
		violation Violation
		history   []Operation
		want      int64
	}{
		"the last deletion":               {Violation{}, []Operation{purge(1), deletion(3), deletion(5)}, 2},
		"not a deletion at 0":             {Violation{}, []Operation{deletion(3), purge(1), deletion(0)}, 1},
		"not a repeated deletion":         {Violation{}, []Operation{purge(1), deletion(3), deletion(3)}, 1},
		"the same offset after a restart": {Violation{}, []Operation{deletion(3), purge(1), deletion(3)}, 2},
		"not a purge that counted none":   {Violation{}, []Operation{purge(1), deletion(3), {Name: "purge", removal: removal{empty: true}}}, 1},
		"the named generation":            {inGeneration, []Operation{deletion(3), purge(1), deletion(4), purge(2)}, 1},
		"a deletion for the start":        {Violation{Property: "StartMonotone", Generation: 1}, []Operation{purge(1), deletion(4)}, 1},
	} {
		c.violation.At = 10
		l := newLastPurges([]Violation{c.violation})
		for i, o := range c.history {
			o.Start = int64(i)
			l.add(&o)
		}
		require.Equal(t, c.want, l.found[0].Start, name)
	}
}
