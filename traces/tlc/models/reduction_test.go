package models

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// No view or symmetry of the manifest's models can hide a violation, and no ENABLED. The test parses them, and runs none.
func TestOwnReductionsAreSafe(t *testing.T) {
	suite.Integration(t)
	list, err := Load(specDir)
	require.NoError(t, err)
	// The views in vectors/ keep one behaviour for each class of situation. Its models with a view must fail, or check nothing.
	list = slices.DeleteFunc(list, func(m Model) bool { return strings.HasPrefix(m.Module, "vectors/") && m.Expect != ExpectPass })
	for i := range list {
		list[i].Expect = ExpectPass
	}
	tool, trees := sharedTLC(t), treesFor(specDir, list)
	require.Greater(t, len(trees.expected), 100)
	for _, m := range list {
		operators, reductions, err := corrections(t.Context(), tool, specDir, m, trees)
		require.NoError(t, err)
		if notes := slices.Concat(operators.notes, reductions.notes); notes != nil {
			t.Errorf("%s: %s", m.Name, strings.Join(notes, "; "))
		}
	}
}

const gateDir = "testdata/gate"

// gateModel returns a model of the module Gate with the given lines in its configuration.
func gateModel(t *testing.T, config string) Model {
	const constants = "CONSTANTS a = a b = b Nodes = {a, b} Pairs = {{a}, {b}} First = {a}\nCHECK_DEADLOCK FALSE\n"
	if !strings.Contains(config, "SPECIFICATION") && !strings.Contains(config, "NEXT") {
		config += " SPECIFICATION Spec"
	}
	cfg := filepath.Join(t.TempDir(), "Gate.cfg")
	require.NoError(t, os.WriteFile(cfg, []byte(constants+config), 0o666))
	return Model{Module: "Gate.tla", Cfg: cfg, Mode: "check", Expect: ExpectPass, Seconds: 1}
}

func TestReductions(t *testing.T) {
	suite.Integration(t)
	tool, trees := sharedTLC(t), &syntaxTrees{}
	const view, symmetry = "VIEW View INVARIANT Small ", "SYMMETRY Swap INVARIANT Small "
	for config, want := range map[string]string{
		view:                                                    "",
		view + "INVARIANT HiddenSmall":                          "hidden added to its VIEW, because HiddenSmall reads",
		view + "CONSTRAINT HiddenSmall":                         "hidden added to its VIEW, because HiddenSmall reads",
		view + "INVARIANT ThroughInstance":                      "hidden added",
		view + "INVARIANT BesideInstance":                       "",
		view + "INVARIANT ThroughLambda":                        "hidden added",
		view + "INVARIANT ThroughRecursion":                     "hidden added",
		view + "INVARIANT CanCount":                             "",
		view + "INVARIANT CanCount CONSTANT May <- HiddenSmall": "hidden added to its VIEW, because CanCount reads",
		view + "CONSTANT May <- HiddenSmall":                    "hidden added to its VIEW, because a guard reads",
		view + "CONSTANT Increment <- Hidden":                   "hidden added to its VIEW, because the next value of n reads",
		view + "INIT Init NEXT AssignedTwice":                   "hidden added",
		view + "PROPERTY NextHiddenSmall":                       "hidden added to its VIEW, because the next value of hidden reads",
		view + "PROPERTY NextEchoSmall":                         "",
		view + "PROPERTY WhenEchoChanges":                       "echo added",
		view + "PROPERTY WhenLabelChanges":                      "",
		view + "INVARIANT LabelKnown":                           "label added",
		view + "SPECIFICATION Fair":                             "hidden added",
		"VIEW Lossy INVARIANT Small":                            "n added",
		"VIEW WithVerdict INVARIANT LabelKnown":                 "",
		"VIEW WithHiddenVerdict INVARIANT HiddenSmall":          "hidden added",
		"VIEW View": "",

		symmetry:                              "",
		symmetry + "INVARIANT InBoth":         "",
		symmetry + "INVARIANT InOnlyA":        "the constant a",
		symmetry + "INVARIANT InPairs":        "",
		symmetry + "INVARIANT ChoosesInteger": "",
		symmetry + "INVARIANT NotA":           "without its SYMMETRY: the model uses the constant a",
		symmetry + "INVARIANT NotFirst":       "the constant First",
		symmetry + "CONSTANT May <- NotA":     "the constant a",
		symmetry + "INVARIANT ChoosesNode":    "the CHOOSE at Gate.tla:",
		symmetry + "INVARIANT ByName":         "the ToString at Gate.tla:",
		symmetry + "PROPERTY Finishes":        "Finishes is a liveness property",
		"SYMMETRY Unusual INVARIANT Small":    "not a union of Permutations",
	} {
		_, reductions, err := corrections(t.Context(), tool, gateDir, gateModel(t, config), trees)
		require.NoError(t, err, config)
		notes := reductions.notes
		if want == "" {
			assert.Empty(t, notes, config)
		} else {
			assert.Contains(t, strings.Join(notes, "\n"), want, config)
		}
	}

	// TLC passes these as they are configured.
	for _, config := range []string{"VIEW View INVARIANT HiddenSmall", "SYMMETRY Swap INVARIANT NotB"} {
		m, o := gateModel(t, config), Options{Dir: gateDir, trees: trees}
		require.Equal(t, tlc.Pass, runModel(t.Context(), tool, m, o, extension{}).Verdict, config)
		require.Equal(t, tlc.Fail, checkOne(t.Context(), tool, m, o).Verdict, config)
		m.Expect = strings.Fields(config)[3]
		require.Equal(t, tlc.Pass, checkOne(t.Context(), tool, m, o).Verdict, config)
	}
}
