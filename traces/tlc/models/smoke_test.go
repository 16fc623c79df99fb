package models

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
	"purgelab/traces/tlc"
)

const specDir = "../../../spec"

// TestSmokeTier checks the models of the smoke tier and compares the results with the manifest. To
// rule out vacuous passes, it also requires every action of the design modules to be taken in some
// passing model.
func TestSmokeTier(t *testing.T) {
	suite.Nightly(t)
	list, err := Load(specDir)
	require.NoError(t, err)
	list, err = Select(list, "smoke", nil)
	require.NoError(t, err)
	outcomes := Check(context.Background(), findTLC(t), list, Options{Dir: specDir, Timeout: 5 * time.Minute, Coverage: true}, func(o Outcome) {
		if o.Verdict != tlc.Pass {
			t.Errorf("%s: %s: %s", o.Model.Name, o.Verdict, o.Problem)
		}
		if o.Model.Expect != ExpectPass && o.Harm.Summary() == "" {
			t.Errorf("%s: no harm is stated: %+v", o.Model.Name, o.Harm)
		}
	})
	taken := Taken(outcomes)
	actions, err := Actions(specDir)
	require.NoError(t, err)
	require.Contains(t, actions["Ordered"], "PurgeBegin", "action headers are found")
	for module, names := range actions {
		for _, name := range names {
			if taken[module+"!"+name] == 0 {
				t.Errorf("no passing model of the smoke tier takes %s!%s", module, name)
			}
		}
	}
}

// TestRepresentativeModel checks one real model, which needs modules from every level of the search
// path.
func TestRepresentativeModel(t *testing.T) {
	suite.Integration(t)
	list, err := Load(specDir)
	require.NoError(t, err)
	list, err = Select(list, "smoke", []string{"defect-marker-no-dirsync"})
	require.NoError(t, err)
	for _, o := range Check(t.Context(), findTLC(t), list, Options{Dir: specDir, Timeout: 5 * time.Minute}, nil) {
		require.Equal(t, tlc.Pass, o.Verdict, "%s: %s", o.Model.Name, o.Problem)
	}
}

// The state counts in the manifest were recorded for the current model files. Check skips the
// comparison of state counts for an edited model, so without this test a stale count would go
// unnoticed. The test covers every tier and does not run TLC.
func TestStateCountsAreCurrent(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	var stale []string
	for _, m := range list {
		modified, err := m.modified(specDir)
		require.NoError(t, err)
		if modified || m.counted() && m.Fingerprint == "" {
			stale = append(stale, m.Name)
		}
	}
	require.Empty(t, stale, "run 'purgelab spec check --update %s' and review the new counts", strings.Join(stale, " "))
}

// The binary embeds every file of the specification.
func TestEverythingIsEmbedded(t *testing.T) {
	onDisk, err := readAll(os.DirFS(specDir))
	require.NoError(t, err)
	for _, f := range onDisk {
		if slices.Contains([]string{".tla", ".cfg", ".json", ".md"}, filepath.Ext(f.path)) {
			_, err := fs.Stat(spec.Files, f.path)
			require.NoError(t, err)
		}
	}
}

// Every model states its purpose, every defect's model expects a violation,
// and every configuration in the directory is in the manifest.
func TestManifestIsComplete(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	listed := map[string]bool{}
	for _, m := range list {
		listed[tlc.Locate(specDir, m.Cfg)] = true
		require.NotEmpty(t, m.Why, m.Name)
		if m.Defect != "" {
			require.NotEqual(t, ExpectPass, m.Expect, m.Name)
		}
		if m.Expect == ExpectPass && m.Mode == "check" {
			require.NotZero(t, m.Distinct, m.Name)
		}
	}
	for _, pattern := range []string{"*.cfg", "*/*.cfg"} {
		files, err := filepath.Glob(filepath.Join(specDir, pattern))
		require.NoError(t, err)
		for _, f := range files {
			if !listed[f] && filepath.Base(filepath.Dir(f)) != "trace" { // those validate traces
				t.Errorf("%s is not in the manifest", f)
			}
		}
	}
	var tiers []string
	for _, m := range list {
		tiers = append(tiers, m.Tier)
	}
	require.True(t, slices.Contains(tiers, "demo"))
}

// Every property that the models check is violated by some model, which shows that the property is
// not vacuously true.
func TestEveryPropertyCanFail(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	for _, m := range list {
		config, err := tlc.ReadConfig(tlc.Locate(specDir, m.Cfg))
		require.NoError(t, err)
		for _, property := range slices.Concat(config.Invariants, config.Properties) {
			require.True(t, slices.ContainsFunc(list, func(m Model) bool { return m.Expect == property }), "no model expects a violation of %s", property)
		}
	}
}
