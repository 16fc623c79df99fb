package models

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// editToken replaces, removes or repeats a random token of a random module. It also describes the edit.
func editToken(random *rand.Rand, before *revision) (*Edit, []any) {
	names := slices.Sorted(maps.Keys(before.modules))
	name := names[random.IntN(len(names))]
	text := before.modules[name]
	tokens := tokensOf(text)
	old := tokens[random.IntN(len(tokens))]
	instead := old.text
	for instead == old.text {
		instead = []string{"", old.text + " " + old.text, tokens[random.IntN(len(tokens))].text}[random.IntN(3)]
	}
	after := *before
	after.modules = maps.Clone(before.modules)
	after.modules[name] = text[:old.offset] + instead + text[old.offset+len(old.text):]
	return &Edit{Modules: []string{name}, before: before, after: &after}, []any{"%s.tla:%d: %q to %q", name, old.at.Line, old.text, instead}
}

// requireChecked requires that the edit selects a model, or else is undecided.
func requireChecked(t *testing.T, edit *Edit, description []any) {
	plan, err := edit.plan("nightly")
	require.NoError(t, err)
	if len(plan.Models) == 0 {
		reaches, err := plan.Reach(t.Context(), tlc.Tool{}, Options{}, nil, nil)
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(reaches, func(r Reach) bool { return !r.Reached }), description...)
	}
}

// An edit of any token is checked, even if the parser accepts it and shows no difference.
func TestAnyTokenSelectsAModel(t *testing.T) {
	dir := specDir
	if !suite.Exhaustive() {
		dir = tankDir
	}
	before, err := readRevision(dir)
	require.NoError(t, err)
	before.outline = &sany.Outline{Units: map[string]*sany.Unit{}}
	random := rand.New(rand.NewPCG(1, 0))
	for range 50 {
		edit, description := editToken(random, before)
		requireChecked(t, edit, description)
	}
}

// With the real parser, an edit of any token is refused, selects a model, or is undecided.
func TestAnyTokenIsRefusedOrChecked(t *testing.T) {
	suite.Nightly(t)
	tool, random := findTLC(t), rand.New(rand.NewPCG(1, 0))
	before, err := readRevision(tankDir)
	require.NoError(t, err)
	require.NoError(t, before.parse(t.Context(), tool, []string{"Tank"}, nil))
	for parsed := 0; parsed < 3; {
		edit, description := editToken(random, before)
		if err := edit.after.parse(t.Context(), tool, edit.Modules, edit.Modules); err != nil {
			require.ErrorIs(t, err, sany.ErrInvalid, description...)
			continue
		}
		parsed++
		requireChecked(t, edit, description)
	}
}

// On the whole specification, a changed number lies in a changed definition, and every expression can hold a mark.
func TestChangedExpressionsOfTheSpecification(t *testing.T) {
	suite.Integration(t)
	tool, random := findTLC(t), rand.New(rand.NewPCG(1, 0))
	edit, err := ReadEdit(specDir, specDir)
	require.NoError(t, err)
	edit.Modules = slices.Sorted(maps.Keys(edit.after.modules))
	var digits []tlc.Span
	for _, name := range edit.Modules {
		text := []byte(edit.after.modules[name])
		for _, t := range tokensOf(string(text)) {
			if n, err := strconv.Atoi(t.text); err == nil && n < 9 && random.IntN(3) == 0 {
				text[t.offset]++
				digits = append(digits, tlc.Span{Module: name, From: t.at, To: t.at})
			}
		}
		edit.after.modules[name] = string(text)
	}
	require.NoError(t, edit.parse(t.Context(), tool))
	units := edit.after.outline.Units
	for _, c := range edit.changes() {
		require.NotNil(t, units[c.Name], "no definition accounts for a number of %s", c.Name)
		digits = slices.DeleteFunc(digits, units[c.Name].Body.Contains)
	}
	require.Empty(t, digits)

	edit.before.outline = &sany.Outline{}
	var marks []*mark
	formulas := edit.after.outline.Formulas(sany.Model{})
	for _, u := range units {
		for _, span := range edit.changedExpressions(u) {
			marks = append(marks, &mark{Span: span})
		}
		for _, s := range allSteps(formulas.StepsOf(u)) {
			if s.Unit == u {
				marks = append(marks, &mark{Span: s.Span, kind: taken})
			}
		}
	}
	edit.after.modules = withMarks(edit.after.modules, "", marks)
	require.NoError(t, edit.after.parse(t.Context(), tool, edit.Modules, edit.Modules))
}
