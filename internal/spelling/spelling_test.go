package spelling

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHint(t *testing.T) {
	names := []string{"json", "seed", "seeds", "PLAIN", "nats-lookup-by-time", "nats-lookup", "1", "a1", "a2", "a3", "a4", "a5", "a6"}
	for typed, want := range map[string]string{
		"jsno":                      "json",
		"seedz":                     "seed, seeds",
		"seed":                      "seed",
		"plain":                     "PLAIN",
		"lookup":                    "nats-lookup, nats-lookup-by-time",
		"nats_time":                 "nats-lookup-by-time",
		"json.txt":                  "json",
		"a0":                        "a1, a2, a3, a4, a5",
		"frobnicate-1":              "",
		"s":                         "",
		"---":                       "",
		"":                          "",
		strings.Repeat("json", 100): "",
	} {
		if want != "" {
			want = " (similar: " + want + ")"
		}
		require.Equal(t, want, Hint(typed, names), typed)
	}
}
