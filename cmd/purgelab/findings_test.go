package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// inlineCommand matches a command that the findings give in their text, with the models or scenarios that it names.
var inlineCommand = regexp.MustCompile("`(spec check|scenario) ([a-z0-9 -]+)`")

func readFindings(t *testing.T) string {
	pages, err := filepath.Glob("../../docs/findings/*.md")
	require.NoError(t, err)
	var all strings.Builder
	for _, path := range pages {
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		all.Write(page)
	}
	return all.String()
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
// Unless the suite is nightly, it runs only the models that the full tier adds to the smoke tier.
func TestFindings(t *testing.T) {
	suite.Integration(t)
	page := readFindings(t)
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	for _, subcommand := range []string{"scenario", "spec check"} {
		names := namedIn(page, subcommand)
		if subcommand == "spec check" && !suite.Exhaustive() {
			names = slices.DeleteFunc(names, func(name string) bool {
				return slices.ContainsFunc(manifest, func(m models.Model) bool { return m.Name == name && m.Tier != "full" })
			})
		}
		require.NotEmpty(t, names)
		var out bytes.Buffer
		code := execute(t.Context(), append(strings.Fields(subcommand), names...), &out, &out)
		require.Equal(t, exitPass, code, out.String())
	}
}

// checkEvidence checks the models that a line of the findings cites for its verdict. A claim that fails cites only
// models that must fail. A claim that holds cites a model that must pass and a mutant of it: a model of the same
// module that must violate a property which the first one checks. A fix that holds also cites a witness.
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
	return checkWitnesses(cited, passing, holdsWithFix.MatchString(line))
}

var (
	holdsWithFix = regexp.MustCompile(`\*\*Holds\*\* with (the|this|these) fix`)
	// configProperties matches the end of a configuration, from its first property on.
	configProperties = regexp.MustCompile(`(?ms)^(\\\* OMITS|INVARIANT|PROPERT).*`)
)

func isWitness(m models.Model) bool { return strings.HasPrefix(m.Expect, "Never") }

// checkWitnesses requires each cited witness to have the behaviours of a cited model that passes: the same
// module, specification and constants. Otherwise it would not show what that model reaches.
func checkWitnesses(cited, passing []models.Model, required bool) error {
	behaviours := map[string]string{}
	for _, m := range cited {
		config, err := os.ReadFile(tlc.Locate("../../spec", m.Cfg))
		if err != nil {
			return err
		}
		behaviours[m.Name] = m.Module + configProperties.ReplaceAllString(string(config), "")
	}
	for _, m := range cited {
		sameBehaviours := func(fixed models.Model) bool { return behaviours[fixed.Name] == behaviours[m.Name] }
		if isWitness(m) && !slices.ContainsFunc(passing, sameBehaviours) {
			return fmt.Errorf("the witness %s has other constants than the models that pass", m.Name)
		}
	}
	if required && !slices.ContainsFunc(cited, isWitness) {
		return errors.New("it cites no witness")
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
		{"**Holds** with the fix. `spec check nisshi-release-fixed nisshi-release-late-removal`", "no witness"},
		{"**Holds** with the fix. `spec check nisshi-release-fixed nisshi-release-late-removal nisshi-release-objects-witness`", "other constants"},
	} {
		require.ErrorContains(t, checkEvidence(manifest, c.line), c.want, c.line)
	}
}

func TestOverviewStatesTheFixesOfTheFindings(t *testing.T) {
	overview := fileText(t, "../../docs/findings.md")
	fixes := regexp.MustCompile(`:\s+\*([^*]+)\*\.`).FindAllStringSubmatch(overview, -1)
	require.Len(t, fixes, 3)
	pages := strings.ToLower(readFindings(t))
	for _, fix := range fixes {
		require.True(t, strings.Contains(pages, "**"+strings.ToLower(fix[1])+".**"), "the findings lack %q", fix[1])
	}
}

// Every counterexample that a case study names says what it refutes, so that "spec check" can end with that.
func TestCounterexamplesOfTheFindingsHaveAKind(t *testing.T) {
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	// The last page begins with the questions that Iggy's authors ask.
	studies, _, found := strings.Cut(readFindings(t), "\n## When is deleting and re-creating a topic a safe purge?\n")
	require.True(t, found)
	words := regexp.MustCompile(`[\w-]+`).FindAllString(studies, -1)
	for _, m := range manifest {
		refutes := slices.Contains(words, m.Name) && m.Expect != models.ExpectPass && !isWitness(m)
		require.Equal(t, refutes, findingOf("../../spec", m) != "", m.Name)
	}
}

func TestPrintFindings(t *testing.T) {
	manifest, err := models.Load("../../spec")
	require.NoError(t, err)
	printed := func(verdict tlc.Verdict, names ...string) string {
		list, err := models.Select(manifest, "full", names)
		require.NoError(t, err)
		var outcomes []models.Outcome
		for _, m := range list {
			outcomes = append(outcomes, models.Outcome{Model: m, Verdict: verdict})
		}
		var out strings.Builder
		printFindings(&out, "../../spec", outcomes)
		return out.String()
	}
	require.Equal(t, `With the changed rules of iggy-4130-resets-again, the design fails, as the findings expect; "pass" means that TLC found the failure.
The design fails in iggy-4130-stalls, iggy-4130-early-reply, as the findings expect; "pass" means that TLC found the failure.
`, printed(tlc.Pass, "iggy-4130-stalls", "iggy-4130-resets-again", "iggy-4130-early-reply"))
	require.Empty(t, printed(tlc.Pass, "iggy-4130-fixed", "iggy-4130-reply-witness", "defect-marker-no-dirsync"))
	require.Empty(t, printed(tlc.Fail, "iggy-4130-stalls"))
	require.Empty(t, printed(tlc.Undecided, "iggy-4130-stalls"))
}
