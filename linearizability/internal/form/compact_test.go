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
