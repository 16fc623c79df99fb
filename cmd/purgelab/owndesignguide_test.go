package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

const ownDesignPage = "../../docs/own-design.md"

func TestOwnDesignGuide(t *testing.T) {
	suite.Integration(t)
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	t.Setenv("PURGELAB", root)
	dir := t.TempDir()
	for _, step := range doctest.ReadGuide(t, ownDesignPage) {
		step.Follow(t, dir)
	}
}

// The guide quotes parts of its example files. A whole module is a file that the reader saves.
func TestOwnDesignGuideQuotesItsFiles(t *testing.T) {
	page, err := os.ReadFile(ownDesignPage)
	require.NoError(t, err)
	for language, name := range map[string]string{"tla": "Gateway.tla", "go": "gateway.go"} {
		source, err := os.ReadFile(filepath.Join("../../docs/own-design", name))
		require.NoError(t, err)
		quotes := regexp.MustCompile("(?ms)^```"+language+"\n([^-].*?)^```$").FindAllSubmatch(page, -1)
		require.NotEmpty(t, quotes, name)
		for _, quote := range quotes {
			require.Contains(t, string(source), string(quote[1]))
		}
	}
}
