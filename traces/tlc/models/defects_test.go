package models

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

var reOverride = regexp.MustCompile(`(?m)^(?:CONSTANT)?\s*(Overridden = .*|\w+ <- \w+_\w+)$`)

func overridesIn(cfg string) (lines []string) {
	for _, match := range reOverride.FindAllStringSubmatch(cfg, -1) {
		lines = append(lines, match[1])
	}
	return lines
}

// Each configuration in the manifest overrides exactly the operators that its defect switches select,
// so plain TLC checks the same model as purgelab. Each wrong operator is used by some model.
func TestConfigurationsMatchTheirSwitches(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	byModule, used := map[string][]variant{}, map[variant]bool{}
	for _, m := range list {
		if _, ok := byModule[m.Module]; !ok {
			path := tlc.Locate(specDir, m.Module)
			byModule[m.Module], err = variantsOf([]string{filepath.Dir(path), specDir}, strings.TrimSuffix(filepath.Base(path), ".tla"))
			require.NoError(t, err)
		}
		cfg := readFile(t, tlc.Locate(specDir, m.Cfg))
		derived, _ := matchSwitches(config.Parse(reOverride.ReplaceAllString(cfg, "")), byModule[m.Module])
		require.ElementsMatch(t, overridesIn(cfg), overridesIn(derived.String()), m.Name)
		for _, v := range byModule[m.Module] {
			used[v] = used[v] || strings.Contains(cfg, v.name())
		}
	}
	require.NotEmpty(t, used)
	for v, ok := range used {
		require.True(t, ok, "no model uses %s of %s", v.name(), v.module)
		require.Contains(t, readFile(t, tlc.Locate(specDir, v.module+".tla")), "ASSUME IsSwitch("+v.switchName+`, "`+v.switchName+`")`)
	}
}

func TestMatchSwitches(t *testing.T) {
	variants := []variant{{"D", "A", "One"}, {"D", "A", "Two"}, {"D", "B", "Two"}}
	for cfg, want := range map[string][]string{
		"A = FALSE \\* A = TRUE":  nil,
		"Other = TRUE":            nil,
		"A = TRUE":                {`Overridden = {"A"}`, "One <- A_One", "Two <- A_Two"},
		"B = FALSE\nTwo <- B_Two": {"Two <- B_Two"},
		"B = FALSE\nTwo <- B_Two\nOverridden = {\"B\"}":     nil,
		"A=TRUE B=TRUE\nTwo <- B_Two\nOverridden = {\"B\"}": {`Overridden = {"A", "B"}`, "One <- A_One", "Two <- B_Two"},
	} {
		got, _ := matchSwitches(config.Parse(cfg), variants)
		require.Equal(t, want, overridesIn(got.String()), cfg)
	}
}

// Configurations of earlier releases switch a defect on without substituting its faulty operators.
// Check still finds the bug in such a configuration, even if its module does not import those
// operators. TLC run directly refuses the configuration.
func TestSwitchAloneIsEnough(t *testing.T) {
	suite.Integration(t)
	tool, dir := findTLC(t), t.TempDir()
	m := Model{Module: filepath.Join(dir, "Mine.tla"), Cfg: filepath.Join(dir, "mine.cfg"), Expect: "StartMonotone"}
	module := strings.NewReplacer("MODULE MCAdvance", "MODULE Mine", ", MCAdvanceDefects", "").Replace(readFile(t, tlc.Locate(specDir, "MCAdvance.tla")))
	require.NoError(t, os.WriteFile(m.Module, []byte(module), 0o666))
	cfg := reOverride.ReplaceAllString(readFile(t, tlc.Locate(specDir, "defects/start-not-stored.cfg")), "")
	require.NoError(t, os.WriteFile(m.Cfg, []byte(cfg), 0o666))
	o := Check(t.Context(), tool, []Model{m}, Options{Dir: specDir, Timeout: 5 * time.Minute}, nil)[0]
	require.Equal(t, tlc.Pass, o.Verdict, o.Problem)
	if !suite.Exhaustive() {
		return
	}
	res, err := tlc.Run(t.Context(), tool, tlc.Options{Dir: specDir, Module: "MCAdvance.tla", Config: m.Cfg, Short: true})
	require.NoError(t, err)
	require.Equal(t, tlc.Fail, res.Verdict)
	require.Contains(t, res.Reason, "StartNotStored")
}
