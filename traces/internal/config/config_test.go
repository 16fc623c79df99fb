package config

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/internal/comments"
)

const sample = `\* INVARIANT Commented
SPECIFICATION Spec (* not (* this *) VIEW V *)
CONSTANTS Max=3 Name = "INVARIANT \" \\* x"
	Set = {a,
	       {-1, "}"}}
	Ops <- Few   \* one op
	Nat <-[Log] Small
	Cost(a, 1) = 2
INVARIANTS
	TypeOK Safety
PROPERTY Live INVARIANT Last
POSTCONDITIONS Done
`

func TestParse(t *testing.T) {
	for _, text := range []string{sample, "\ufeff" + sample, strings.TrimSpace(sample), strings.ReplaceAll(sample, "\n", "\r\n")} {
		f := Parse(text)
		require.Equal(t, []string{"Spec", "TypeOK", "Safety", "Live", "Last", "Done"}, f.Names())
		require.Equal(t, []string{"TypeOK", "Safety", "Last"}, f.Names(Invariant))
		require.Equal(t, "Spec", f.Name(Specification))
		require.Empty(t, f.Name(View))
		require.Equal(t, `"INVARIANT \" \\* x"`, f.Value("Name"))
		require.Equal(t, []string{"{a,", `{-1,`, `"}"}}`}, strings.Fields(f.Value("Set")))
		require.Equal(t, []Assignment{{"Ops", "<-", "", "Few"}, {"Nat", "<-", "Log", "Small"}, {"Cost", "=", "", "2"}}, f.Constants()[3:])
	}
}

func TestEdits(t *testing.T) {
	f := Parse(sample)
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(sample) }
	for want, got := range map[string]File{
		replaced("Max=3", "Max = 4"):                                                f.Set("Max", "= 4"),
		replaced(`<- Few   \* one op`, "= {}"):                                      f.Set("Ops", "= {}"),
		sample + "\nCONSTANT New = 1\n":                                             f.Set("New", "= 1"),
		replaced("\tNat <-[Log] Small\n", ""):                                       f.WithoutConstants("Nat", "Safety"),
		replaced("TypeOK Safety", "TypeOK "):                                        f.Unlist("Safety", "Spec"),
		replaced("SPECIFICATION Spec", " ") + "\nSPECIFICATION Other\n":             f.Set(Specification, "Other"),
		replaced("INVARIANTS\n\tTypeOK Safety\nPROPERTY Live INVARIANT Last\n", ""): f.WithoutProperties(),
	} {
		require.Equal(t, want, got.String())
	}
}

func TestMalformedTextIsKept(t *testing.T) {
	for end := range sample {
		require.Equal(t, sample[:end], Parse(sample[:end]).Without(View).String())
		require.Empty(t, Parse(sample[:end]).WithoutProperties().Properties())
	}
}

// The entries of each stored configuration hold all of its text, and setting each again changes none.
func TestStoredConfigurationsSurviveARoundTrip(t *testing.T) {
	count := 0
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".cfg" {
			return err
		}
		count++
		f, err := Read(path)
		var entries string
		for _, e := range f.entries {
			entries += f.text[e.from:e.to]
		}
		compact := func(text string) string { return strings.Join(strings.Fields(comments.Blank(text)), "") }
		require.Equal(t, compact(f.String()), compact(entries), path)

		again := f.WithoutProperties().With("INVARIANTS " + strings.Join(f.Names(Invariant), " ")).With("PROPERTIES " + strings.Join(f.Names(Property), " "))
		for _, a := range f.Constants()[:min(3, len(f.Constants()))] {
			again = again.Set(a.Name, a.Operator+" "+a.Value)
		}
		require.Equal(t, f.Constants(), again.Constants(), path)
		for _, section := range sectionOf {
			require.True(t, slices.Equal(f.Names(section), again.Names(section)), "%s: %s", path, section)
		}
		return err
	}
	require.NoError(t, filepath.WalkDir("../../../spec", visit))
	require.NoError(t, filepath.WalkDir("../..", visit))
	require.Greater(t, count, 200)
}
