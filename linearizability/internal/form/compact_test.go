package form

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCompactFieldsAtEachWindowBoundary checks that the values, columns and errors of compact
// objects do not depend on where the scanner's buffer ends, and so on which loop reads a field.
func TestCompactFieldsAtEachWindowBoundary(t *testing.T) {
	for _, text := range []string{
		`{"a":10,"b":"x","c":{"d":0,"e":[{"f":1}]},"g\n":-1,"h":"y\"","i":1.5,"j":null, "k" : 2}`,
		`{"a":01}`, `{"a":1,}`, `{"a":1"b":2}`, `{"a":1,"a":2}`, `{"a":1x}`, `{,"a":1}`, `{"a":`, `{"a":"x`,
	} {
		want, wantErr := NewJSON(strings.NewReader("\n" + text)).Next()
		for inWindow := range len(text) {
			got, err := NewJSON(strings.NewReader(strings.Repeat(" ", windowSize-inWindow-1) + "\n" + text)).Next()
			require.Equal(t, wantErr, err, text)
			if err == nil {
				require.Equal(t, want, got, text)
			}
		}
	}
}

// BenchmarkJSON reads lines of a history with compactFields and without it.
func BenchmarkJSON(b *testing.B) {
	line := `{"process":3,"type":"ok","f":"poll","value":{"records":[{"at":"1:17","payload":"m4711"}],"start":0},"time":1234567}` + "\n"
	compact := strings.Repeat(line, 10_000)
	for name, text := range map[string]string{"compact": compact, "spaced": strings.ReplaceAll(compact, `":`, `" :`)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				require.NoError(b, NewJSON(strings.NewReader(text)).Each(func(*Value) error { return nil }))
			}
		})
	}
}
