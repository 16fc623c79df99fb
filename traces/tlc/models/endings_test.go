package models

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

var endingsOf = flag.String("models", "", "the `names` of the models whose endings TestEndings checks, separated by commas")

const endingsFile = "testdata/endings.txt"

const endingsHeader = `The last line of the counterexample of each model that must fail. The lines were reviewed (model-labelled).
Read each line that changes: it must be true, and must blame no value that is right. To rewrite those of some models:

    go test ./traces/tlc/models -run TestEndings -update -models NAME,NAME

`

// reTimed matches what depends on the moment at which TLC looks for a cycle.
var reTimed = regexp.MustCompile(`step \d+`)

func failingModels(t *testing.T) []Model {
	all, err := Load(specDir)
	require.NoError(t, err)
	return slices.DeleteFunc(all, func(m Model) bool { return m.Expect == ExpectPass })
}

// readEndings returns the lines of endingsFile by the name of the model.
func readEndings(t *testing.T) map[string]string {
	endings := map[string]string{}
	for line := range strings.Lines(strings.TrimPrefix(readFile(t, endingsFile), endingsHeader)) {
		name, ending, _ := strings.Cut(strings.TrimSpace(line), ": ")
		endings[name] = ending
	}
	return endings
}

// This test needs no TLC, so a new model without an ending fails before the nightly suite.
func TestEveryFailingModelHasAnEnding(t *testing.T) {
	var names []string
	for _, m := range failingModels(t) {
		names = append(names, m.Name)
	}
	require.ElementsMatch(t, names, slices.Collect(maps.Keys(readEndings(t))), endingsHeader)
}

// Each model that must fail ends as endingsFile says, whichever way its last comparison is written. The nightly suite
// checks all of them, and the integration suite those of the demo.
func TestEndings(t *testing.T) {
	all := failingModels(t)
	tier, names := "demo", strings.FieldsFunc(*endingsOf, func(c rune) bool { return c == ',' })
	if suite.Exhaustive() {
		tier = "nightly"
	} else if len(names) == 0 {
		suite.Integration(t)
	}
	list, err := Select(all, tier, names)
	require.NoError(t, err)

	endings := readEndings(t)
	Check(t.Context(), findTLC(t), list, Options{Dir: specDir}, func(o Outcome) {
		if !assert.Equal(t, tlc.Pass, o.Verdict, "%s: %s", o.Model.Name, o.Problem) {
			return
		}
		ending := o.Harm.Summary()
		assert.NotEmpty(t, ending, "%s: %+v", o.Model.Name, o.Harm)
		dirs, _ := searchPath(specDir, o.Model.Module)
		assert.Equal(t, ending, harmOf(dirs, withMirroredComparisons(o.Result)).Summary(), o.Model.Name)
		ending = o.Got() + ": " + reTimed.ReplaceAllString(ending, "step N")
		if *update {
			endings[o.Model.Name] = ending
		}
		assert.Equal(t, endings[o.Model.Name], ending, o.Model.Name)
	})
	if *update {
		text := endingsHeader
		for _, m := range all {
			if ending := endings[m.Name]; ending != "" {
				text += fmt.Sprintf("%s: %s\n", m.Name, ending)
			}
		}
		writeFile(t, endingsFile, text)
	}
}

var mirrorOf = map[string]string{"=": "=", "/=": "/=", "<": ">", ">": "<", `\leq`: `\geq`, `\geq`: `\leq`, `\equiv`: `\equiv`}

// withMirroredComparisons returns the result that TLC gives if the sides of each failed comparison are exchanged.
func withMirroredComparisons(res *tlc.Result) *tlc.Result {
	if res.Failure == nil {
		return res
	}
	mirrored, failure := *res, *res.Failure
	mirrored.Failure, failure.Conditions = &failure, slices.Clone(failure.Conditions)
	for i, c := range failure.Conditions {
		if relation := mirrorOf[c.Relation]; relation != "" {
			failure.Conditions[i].Relation, failure.Conditions[i].Operands = relation, []tlc.Term{c.Operands[1], c.Operands[0]}
		}
	}
	return &mirrored
}
