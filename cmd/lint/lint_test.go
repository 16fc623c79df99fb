package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"
)

// TestRules lints the small modules in testdata. Each has a go.mod, files that break or follow a
// rule, and the expected findings in the file want.
func TestRules(t *testing.T) {
	samples, err := filepath.Glob("testdata/*.txtar")
	require.NoError(t, err)
	require.NotEmpty(t, samples)
	broken := map[string]bool{}
	for _, sample := range samples {
		t.Run(filepath.Base(sample), func(t *testing.T) {
			a, err := txtar.ParseFile(sample)
			require.NoError(t, err)
			dir, want := t.TempDir(), ""
			for _, f := range a.Files {
				if f.Name == "want" {
					want = string(f.Data)
					continue
				}
				name := filepath.Join(dir, filepath.FromSlash(f.Name))
				require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
				require.NoError(t, os.WriteFile(name, f.Data, 0o644))
			}
			found, err := lint(dir)
			require.NoError(t, err)
			var got strings.Builder
			for _, f := range found {
				broken[f.Rule] = true
				got.WriteString(f.String() + "\n")
			}
			if os.Getenv("REWRITE") != "" {
				rewrite(t, sample, a, got.String())
				return
			}
			require.Equal(t, want, got.String())
			require.Equal(t, filepath.Base(sample) == "clean.txtar", want == "")
		})
	}
	for _, rule := range []string{
		"action", "arrow", "clock", "condition", "dead-link", "file-length", "global-rand", "goroutine", "import", "local-path",
		"map-order", "output", "package-comment", "registry-host", "seed", "self-check", "source-link", "spec-no-go", "suite", "top-level",
	} {
		require.True(t, broken[rule], "no sample breaks rule %s", rule)
	}
}

// rewrite replaces the expected findings of a sample with the actual ones.
func rewrite(t *testing.T, sample string, a *txtar.Archive, got string) {
	for i := range a.Files {
		if a.Files[i].Name == "want" {
			a.Files[i].Data = []byte(got)
		}
	}
	require.NoError(t, os.WriteFile(sample, txtar.Format(a), 0o644))
}

// An import rule that no sample breaks could be ineffective without anyone noticing.
func TestEveryArrowHasASample(t *testing.T) {
	raw, err := os.ReadFile("testdata/arrows.txtar")
	require.NoError(t, err)
	for _, a := range arrows {
		require.Contains(t, string(raw), a.Why)
	}
}

func TestUncompilablePackageIsAnError(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module purgelab\n\ngo 1.27\n"), 0o644))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "model"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "model", "m.go"), []byte("// Package model.\npackage model\n\nvar x int = \"no\"\n"), 0o644))
	_, err := lint(dir)
	require.ErrorContains(t, err, "purgelab/model")
}

// TestArrowsNameExistingPackages requires that each package of this module that a rule names
// exists, because a rule for any other cannot fail.
func TestArrowsNameExistingPackages(t *testing.T) {
	for _, a := range arrows {
		for _, pattern := range slices.Concat(a.From, a.Never, a.Only, a.Except) {
			if top, _, _ := strings.Cut(pattern, "/"); top != "database" && !strings.Contains(top, ".") {
				require.DirExists(t, filepath.Join("../..", strings.TrimSuffix(pattern, "/...")))
			}
		}
	}
}
