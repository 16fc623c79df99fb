package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
	"purgelab/traces/models"
	"purgelab/traces/tlc"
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

// checkEvidence checks the models that a line of the findings cites for its verdict. A claim that fails cites only
// models that must fail. A claim that holds cites a model that must pass and a mutant of it: a model of the same
// module that must violate a property which the first one checks.
func checkEvidence(manifest []models.Model, line string) error {
	names := namedIn(line, "spec check")
	if len(names) == 0 {
		return errors.New("it cites no model")
	}
	cited, err := models.Select(manifest, "full", names)
	if err != nil {
		return err
	}
	holds := strings.Contains(line, "**Holds")
	passing := slices.DeleteFunc(slices.Clone(cited), func(m models.Model) bool { return m.Expect != models.ExpectPass })
	if holds != (len(passing) > 0) {
		return fmt.Errorf("it cites %d models that pass", len(passing))
	}
	for _, m := range passing {
		config, err := tlc.ReadConfig(tlc.Locate("../../spec", m.Cfg))
		if err != nil {
			return err
		}
		checked := slices.Concat(config.Invariants, config.Properties)
		isMutant := func(other models.Model) bool {
			return other.Module == m.Module && slices.Contains(checked, other.Expect)
		}
		if !slices.ContainsFunc(cited, isMutant) {
			return fmt.Errorf("it cites no mutant of %s", m.Name)
		}
	}
	return nil
}

func TestFindingsAgreeWithTheManifest(t *testing.T) {
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	page := readFindings(t)
	verdicts := regexp.MustCompile(`(?m)^.*\*\*(Holds|Fails)\b.*$`).FindAllString(page, -1)
	require.NotEmpty(t, verdicts)
	for _, line := range verdicts {
		require.NoError(t, checkEvidence(manifest, line), line)
	}
	// TestFindings is what runs the models of the proposals that are outside the smoke tier.
	cited := namedIn(page, "spec check")
	for _, m := range manifest {
		if strings.HasPrefix(m.Module, "iggy/") || strings.HasPrefix(m.Module, "nisshi/") {
			require.Contains(t, cited, m.Name)
		}
	}
}

func TestFindingsNeedEvidence(t *testing.T) {
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	for _, c := range []struct{ line, want string }{
		{"**Holds.**", "no model"},
		{"**Holds.** `spec check iggy-4130-early-reply`", "0 models that pass"},
		{"**Fails.** `spec check iggy-4130-alone`", "1 models that pass"},
		{"**Holds.** `spec check iggy-4130-alone`", "no mutant"},
		{"**Holds.** `spec check iggy-4130-alone iggy-4130-early-reply`", "no mutant"}, // its property is not checked
		{"**Holds.** `spec check iggy-4130-alone iggy-4130-not-rebased`", "no mutant"}, // it has another module
	} {
		require.ErrorContains(t, checkEvidence(manifest, c.line), c.want, c.line)
	}
}
