package models

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
	"purgelab/traces/tlc"
)

func modelNamed(t *testing.T, name string) Model {
	list, err := Load(specDir)
	require.NoError(t, err)
	list, err = Select(list, "smoke", []string{name})
	require.NoError(t, err)
	return list[0]
}

// editedSpec returns a copy of the specification in which pairs of old and new text are replaced in one file.
func editedSpec(t *testing.T, file string, edits ...string) string {
	dir := t.TempDir()
	_, err := Export(spec.Files, dir)
	require.NoError(t, err)
	path := filepath.Join(dir, file)
	edited := strings.NewReplacer(edits...).Replace(readFile(t, path))
	require.NotEqual(t, readFile(t, path), edited)
	require.NoError(t, os.WriteFile(path, []byte(edited), 0o666))
	return dir
}

// Wrong rules that need several kinds of op fail a simulation, which shows only the steps that matter.
func TestSampleFindsAndShortens(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		name, model, file string
		edits             []string
		seed              int64
		lastAction        string
		mostStates        int
	}{
		{"a boot raises a bookmark to the start", "random-advance", "Advance.tla",
			[]string{"o |-> mine[Len(mine)].o]", "o |-> IF mine[Len(mine)].o = -1 THEN -1 ELSE Max(mine[Len(mine)].o, disk.ckpt.start - 1)]"}, 1, "Boot", 9},
		{"a refused purge runs when it is retried", "random-ordered", "Ordered.tla",
			[]string{"g > mem.settled", "g > mem.gen", "g <= mem.settled", "g <= mem.gen"}, 1, "PurgeComplete", 6},
		{"a stale read, which violates only an action property", "random-ordered", "Ordered.tla",
			[]string{"    /\\ mem.applied = Len(log)\n", ""}, 2, "Answer", 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := modelNamed(t, c.model)
			m.Seed = c.seed
			o := checkOne(t.Context(), findTLC(t), m, Options{Dir: editedSpec(t, c.file, c.edits...), Shorten: true})
			require.Equal(t, tlc.Fail, o.Verdict, o.Problem)
			trace := o.Result.Trace
			require.LessOrEqual(t, len(trace), c.mostStates, tlc.Table(trace))
			require.Greater(t, o.Sample.ShortenedFrom, len(trace))
			require.Equal(t, c.lastAction, trace[len(trace)-1].Action)
		})
	}
}

func TestSeedDeterminesTheSample(t *testing.T) {
	suite.Integration(t)
	sample := func(seed int64, workers int) *Sample {
		m := modelNamed(t, "random-ordered-transfer")
		m.Count, m.Seed = 4, seed
		o := checkOne(t.Context(), findTLC(t), m, Options{Dir: specDir, Workers: workers})
		require.Equal(t, tlc.Pass, o.Verdict, o.Problem)
		return o.Sample
	}
	first := sample(1, 1)
	require.Regexp(t, `^a sample: 4 behaviours .* ops in logs of up to 1\d, .* \d+ installs$`, first.String())
	require.Equal(t, first, sample(1, 2))
	require.NotEqual(t, first.Actions, sample(2, 1).Actions)
}

func TestSampleWithoutOpsIsUndecided(t *testing.T) {
	suite.Integration(t)
	m, err := Override(specDir, modelNamed(t, "random-advance"), []string{"MaxOps=0"}, t.TempDir())
	require.NoError(t, err)
	m.Count = 2
	o := checkOne(t.Context(), findTLC(t), m, Options{Dir: specDir})
	require.Equal(t, tlc.Undecided, o.Verdict)
	require.Contains(t, o.Problem, "added no op to the log (0 ops in 2 behaviours)")
}

// An action that has lost its effect violates no safety property.
func TestSampleWithoutProgressIsUndecided(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct{ model, file, effect, noEffect, problem string }{
		{"random-ordered-transfer", "Transfer.tla", "[NoStage EXCEPT !.n = n]", "stage", "no behaviour installed a snapshot"},
		{"random-reset-record", "ResetRecord.tla", "log' = Append(log, o)", "log' = log", "most behaviours added no op"},
	} {
		m := modelNamed(t, c.model)
		m.Count /= 5
		o := checkOne(t.Context(), findTLC(t), m, Options{Dir: editedSpec(t, c.file, c.effect, c.noEffect)})
		require.Equal(t, tlc.Undecided, o.Verdict, c.model)
		require.Contains(t, o.Problem, c.problem)
	}
}

// A constraint that hides a step from StepChecked ends the sample, which must not count as a pass.
func TestSampleWithAnotherConstraint(t *testing.T) {
	suite.Integration(t)
	m := modelNamed(t, "random-advance")
	m.Count, m.Situations = 4, "" // logs this short reach none
	for constraints, want := range map[string]tlc.Verdict{"StepChecked Short": tlc.Pass, "Short StepChecked": tlc.Undecided} {
		dir := editedSpec(t, "models/MCRandomAdvance.tla", "StepChecked ==", "Short == Len(log) < 2\nStepChecked ==")
		cfg := tlc.Locate(dir, m.Cfg)
		require.NoError(t, os.WriteFile(cfg, []byte(strings.Replace(readFile(t, cfg), "StepChecked", constraints, 1)), 0o666))
		o := checkOne(t.Context(), findTLC(t), m, Options{Dir: dir})
		require.Equal(t, want, o.Verdict, o.Problem)
		require.Equal(t, tlc.Pass, o.Result.Verdict)
	}
}

// Each weight has the name of an action or a kind of op, so a renamed action cannot lose its weight unnoticed.
func TestWeightsNameActions(t *testing.T) {
	actions, err := Actions(specDir)
	require.NoError(t, err)
	known := append(reWord.FindAllString(readFile(t, tlc.Locate(specDir, "Committed.tla")), -1), "NewOp", "NewPurge")
	for _, names := range actions {
		known = slices.Concat(known, names)
	}
	_, table, _ := strings.Cut(readFile(t, tlc.Locate(specDir, "MCWeights.tla")), "StepWeights ==")
	table, _, _ = strings.Cut(table, "]")
	weights, err := tlc.ParseValue(table + "]")
	require.NoError(t, err)
	require.NotEmpty(t, weights.Keys)
	for _, name := range weights.Keys {
		require.Contains(t, known, name.Text)
	}
}

func TestAliasesAndSuggestions(t *testing.T) {
	for alias, name := range map[string]string{
		"iggy-3793": "limit-reset-record-erased", "iggy-4128": "defect-dirsync-failure-ignored",
		"reset-record-long": "random-reset-record", "transfer-reset-long": "random-reset-record-transfer",
	} {
		require.Equal(t, name, modelNamed(t, alias).Name)
	}
	list, err := Load(specDir)
	require.NoError(t, err)
	for typed, meant := range map[string]string{"iggy-3739": "iggy-3793", "orderd-local": "ordered-local", "Purge": "purge"} {
		require.Regexp(t, "similar: "+meant+"[,)]", unknownModel(list, typed).Error())
	}
	require.NotContains(t, unknownModel(list, "candle").Error(), "similar")
}

// A sample that passes but rarely reaches one of its situations is undecided.
func TestSampleWithRareSituationIsUndecided(t *testing.T) {
	suite.Integration(t)
	m := modelNamed(t, "random-in-place")
	m.Count, m.Situations = 10, "CrashDuringPurge:10"
	tool := sharedTLC(t)
	o := checkOne(t.Context(), tool, m, Options{Dir: specDir})
	require.Equal(t, tlc.Pass, o.Verdict, o.Problem)
	require.NotZero(t, o.Sample.Situations["CrashDuringPurge"])

	o = checkOne(t.Context(), tool, m, Options{Dir: editedSpec(t, "models/MCRandomOrdered.tla", `Shortlisted("faults", "crash")`, `~Cleaning /\ Shortlisted("faults", "crash")`)})
	require.Equal(t, tlc.Undecided, o.Verdict)
	require.Contains(t, o.Problem, "CrashDuringPurge")
}

func TestEverySampleNamesSituations(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	for _, m := range list {
		situations, err := m.situations()
		require.NoError(t, err)
		require.Equal(t, strings.HasPrefix(m.Name, "random-"), len(situations) > 0, m.Name)
		for _, s := range situations {
			require.Positive(t, s.rate*m.Count/100, "%s passes without %s", m.Name, s.name)
		}
	}
	for _, bad := range []string{"Install", "Install:", "Install:-1", "A=>B:1"} {
		_, err := Model{Mode: "simulate", Situations: bad}.situations()
		require.ErrorContains(t, err, "must be NAME:N")
	}
}
