package tlc

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// Without launcher/Repairs.java, TLC 2.18 passes some of the false cases of each group.
func TestRepairedLivenessCheck(t *testing.T) {
	suite.Integration(t)
	own, dir := tool(t), t.TempDir()
	shared, release := own.Shared()
	defer release()
	module, err := os.ReadFile("testdata/Ring.tla")
	require.NoError(t, err)
	write(t, filepath.Join(dir, "Ring.tla"), string(module), 0o666)
	check := func(tool Tool, o Options, want Verdict, segments, held int, formulas string) {
		cfg := fmt.Sprintf("CONSTANTS Segments = %d Held = %d %s", segments, held, formulas)
		write(t, filepath.Join(dir, "Ring.cfg"), cfg, 0o666)
		o.Dir, o.Module, o.Config, o.Short = dir, "Ring.tla", "Ring.cfg", true
		res, err := Run(t.Context(), tool, o)
		require.NoError(t, err)
		assert.Equal(t, want, res.Verdict, "%s: %s", cfg, res.Reason)
	}

	// TLC's table of a component is full at 96 states, and again at 192.
	const settles = "SPECIFICATION Spec PROPERTY Settles"
	for held := 1; held <= 3; held++ {
		check(shared, Options{}, Fail, 96, held, settles)
		check(shared, Options{}, Fail, 192, held, settles)
	}
	check(shared, Options{}, Pass, 96, 97, settles)
	check(own, Options{}, Fail, 96, 1, settles)

	// A simulation must see that the cleaner stays at its last segment.
	const parks = "SPECIFICATION Parks PROPERTY Settles"
	sample := Options{Simulate: 5, Depth: 10, Seed: 1}
	check(shared, sample, Fail, 2, 2, parks)
}

// Without launcher/Repairs.java, TLC 2.18 reports none of these violations.
func TestRepairedLazyValues(t *testing.T) {
	suite.Integration(t)
	own, dir := tool(t), t.TempDir()
	shared, release := own.Shared()
	defer release()
	module, err := os.ReadFile("testdata/Lazy.tla")
	require.NoError(t, err)
	write(t, filepath.Join(dir, "Lazy.tla"), string(module), 0o666)
	for cfg, want := range map[string]Verdict{
		"INIT GuardInit NEXT Stay INVARIANT NeverFinishes":                 Fail,
		"INIT Init NEXT Guard INVARIANT NeverFinishes":                     Fail,
		"INIT Init NEXT DeepGuard INVARIANT NeverFinishes":                 Fail,
		"INIT Init NEXT HeadGuard INVARIANT NeverFinishes":                 Fail,
		"INIT Init NEXT Derives INVARIANT NeverFinishes":                   Fail,
		"INIT Init NEXT Unpurged INVARIANT NeverFinishes":                  Pass,
		"INIT Init NEXT Stay INVARIANT NeverEnabled":                       Fail,
		"SPECIFICATION Idles PROPERTY KeptOrEnds":                          Fail,
		"INIT ManyInit NEXT ManyNext VIEW ManyView INVARIANT NeverReturns": Fail,
	} {
		write(t, filepath.Join(dir, "Lazy.cfg"), cfg+" CHECK_DEADLOCK FALSE", 0o666)
		res, err := Run(t.Context(), shared, Options{Dir: dir, Module: "Lazy.tla", Config: "Lazy.cfg", Short: true})
		require.NoError(t, err)
		assert.Equal(t, want, res.Verdict, "%s: %s", cfg, res.Reason)
	}
}
