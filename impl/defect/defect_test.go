package defect

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every defect has a distinct, non-zero value.
func TestSwitches(t *testing.T) {
	all := map[Set]string{0: "none"}
	for _, name := range Names() {
		d, err := Parse(name)
		require.NoError(t, err)
		require.Empty(t, all[d], name)
		require.True(t, d.Has(0, d), name)
		require.False(t, d.Has(0, d+1), name)
		all[d] = name
	}
	none, err := Parse("")
	require.NoError(t, err)
	require.Zero(t, none)
	_, err = Parse("no-such")
	require.ErrorContains(t, err, `unknown defect "no-such"`)
}

// Every name that a release accepted still selects the same defect.
func TestReleasedNames(t *testing.T) {
	text, err := os.ReadFile("testdata/released.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		d, err := Parse(name)
		require.NoError(t, err)
		require.Equal(t, value, fmt.Sprint(d), name)
	}
	for _, r := range renamed {
		require.NotContains(t, Names(), r.former)
		require.Equal(t, r.current, CurrentName(r.former))
	}
}

func TestCatalog(t *testing.T) {
	var names []string
	for _, g := range Catalog() {
		require.NotEmpty(t, g.Title)
		for _, d := range g.Defects {
			require.Regexp(t, `^[A-Z].*\.$`, d.Description, d.Name)
			found, ok := Lookup(d.Name)
			require.True(t, ok)
			require.Equal(t, d, found)
			names = append(names, d.Name)
		}
	}
	require.ElementsMatch(t, Names(), names)

	Catalog()[0].Defects[0].Name = "changed"
	require.NotContains(t, Names(), "changed", "Catalog returns a copy")
}
