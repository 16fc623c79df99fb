package history_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
)

// FuzzRead checks that every parse error has a location in the input, and that the encoding
// of accepted input is stable across a round trip.
func FuzzRead(f *testing.F) {
	for _, s := range []string{
		invoke, invoke + `{"process":1,"type":"ok","f":"append","value":{"position":"i1:g0:0","timestamp":17},"time":11}`,
		`{"process":1,"type":"invoke","f":"poll","value":{"strategy":"offset","at":5,"max":3},"time":1}`,
		`{"process":-1,"type":"ok","f":"new-incarnation","value":{"position":"i2:g0:-1","end":1,"agreed":"i1:g0:1"},"time":6}`,
		"{\n}", "\t {}",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		ops, err := read("f", string(text))
		if err != nil {
			var p *foreign.Error
			require.ErrorAs(t, err, &p)
			lines := strings.Split(string(text), "\n")
			require.LessOrEqual(t, p.Line, len(lines))
			require.LessOrEqual(t, p.Column, len(lines[p.Line-1])+1)
			return
		}
		once := written(t, ops)
		again, err := read("f", once)
		require.NoError(t, err)
		require.Equal(t, once, written(t, again))
	})
}
