package main

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
	"purgelab/traces/models"
)

// inlineCommand matches a command that the findings give in their text, with the models or scenarios that it names.
var inlineCommand = regexp.MustCompile("`(spec check|scenario) ([a-z0-9 -]+)`")

func readFindings(t *testing.T) string {
	page, err := os.ReadFile("../../docs/findings.md")
	require.NoError(t, err)
	return string(page)
}

// namedIn returns the names that the commands of a text pass to one subcommand.
func namedIn(text, subcommand string) (names []string) {
	for _, match := range inlineCommand.FindAllStringSubmatch(text, -1) {
		if match[1] == subcommand {
			names = append(names, strings.Fields(match[2])...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TestFindings runs the commands of the findings. It joins those of one subcommand, so that each model runs once.
func TestFindings(t *testing.T) {
	suite.Integration(t)
	page := readFindings(t)
	for _, subcommand := range []string{"scenario", "spec check"} {
		names := namedIn(page, subcommand)
		require.NotEmpty(t, names)
		var out bytes.Buffer
		code := execute(t.Context(), append(strings.Fields(subcommand), names...), &out, &out)
		require.Equal(t, exitPass, code, out.String())
	}
}

// A claim that holds names a model that must pass, and a claim that fails names only models that must fail.
func TestFindingsAgreeWithTheManifest(t *testing.T) {
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	passes := func(m models.Model) bool { return m.Expect == models.ExpectPass }
	rows := regexp.MustCompile(`(?m)^\|.*\| \*\*(Holds|Fails)\b.*$`).FindAllStringSubmatch(readFindings(t), -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		names := namedIn(row[0], "spec check")
		require.NotEmpty(t, names, row[0])
		named, err := models.Select(manifest, "full", names)
		require.NoError(t, err)
		require.Equal(t, row[1] == "Holds", slices.ContainsFunc(named, passes), row[0])
	}
}
