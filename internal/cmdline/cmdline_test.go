package cmdline

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds" // accepts -seeds
)

// split returns the arguments that a shell passes to purgelab.
func split(line *Line, environment ...string) ([]string, error) {
	sh := exec.Command("sh", "-c", `purgelab() { printf '%s\0' "$@"; }; `+line.String())
	sh.Env = append([]string{}, environment...)
	out, err := sh.Output()
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"), err
}

func TestShellKeepsWords(t *testing.T) {
	for _, word := range []string{"", "a b", "it's", `"a"`, "$HOME", "`true`", `a\b`, "*", "~", "#a", "a\nb", "a;b", "{a,b}", "é"} {
		got, err := split(New("check").Args(word).Flag("f", word).Program(word))
		require.NoError(t, err)
		require.Equal(t, []string{"check", word, "--f", word, "--", word}, got)
	}
}

func TestArgumentsWithADash(t *testing.T) {
	require.Equal(t, "purgelab check - a --f -x", New("check").Args("-", "a").Flag("f", "-x").Optional("g", "").String())
	require.Equal(t, "purgelab check --f x -- a -b", New("check").Args("a", "-b").Flag("f", "x").String())
}

func TestWithheldValueMustBeSupplied(t *testing.T) {
	line := New("probe").Withheld("tls-ca", "tls-ca")
	_, err := split(line)
	require.Error(t, err)
	got, err := split(line, "PURGELAB_TLS_CA=a b")
	require.NoError(t, err)
	require.Equal(t, []string{"probe", "--tls-ca", "a b"}, got)
}
