package main

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/docs"
	"purgelab/internal/doctest"
	"purgelab/internal/manual"
)

func TestExamplesOfTheContracts(t *testing.T) {
	page, err := fs.ReadFile(docs.Files, "reference/contracts.md")
	require.NoError(t, err)
	examples, err := manual.Read(os.DirFS("testdata/contracts"))
	require.NoError(t, err)
	for _, e := range examples[1:] { // the first is the introduction
		t.Run(e.Heading, func(t *testing.T) {
			require.True(t, strings.Contains(string(page), e.Heading), "the page no longer has this example")
			x := doctest.Examples(t, e.Text)[0]
			t.Chdir(t.TempDir())
			followSession(t, doctest.ReadSession(t, x.Wrong), exitViolated)
			followSession(t, doctest.ReadSession(t, x.Right), exitPass)
		})
	}
}
