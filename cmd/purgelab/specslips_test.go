package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// A variation adds a step and a property to a design. Its fields are pieces of TLA+, which a slip edits.
type variation struct {
	name, bounds string
	// A built-in model of that design, and its module.
	model, module string

	variable                 string // the one that the step changes
	declarations, init, vars string
	guard, effect, unchanged string
	wrongGuard               string
	next, property           string
	claim                    string // the property as a theorem states it
	listing                  string // what the configuration checks
}

var variations = []variation{{
	name: "the guide's acknowledgement", bounds: "CONSTANTS Gens = {0, 1} MaxOps = 1 CONSTRAINT Bounded",
	model: "purge", module: "MCPurge",
	variable: "acked", declarations: "VARIABLE acked", init: `Init /\ acked = 0`, vars: "<<vars, acked>>",
	guard: `g = mem.gen /\ up /\ g > acked`, wrongGuard: `g = marker.g /\ up /\ g > acked`, effect: "acked' = g", unchanged: "vars",
	next:     `(\E g \in Gens : Step(g)) \/ (Next /\ UNCHANGED acked)`,
	property: "up => mem.gen >= acked", claim: "[]Promise", listing: "SPECIFICATION OwnSpec INVARIANT Safety INVARIANT Promise",
}, {
	// Each of these steps is a Sweep too, so it adds no state.
	name: "a removal in chunks", bounds: "CONSTANTS Ids = {0} Parts = {0} Servers = {1} Offsets = {0, 1}",
	model: "delete-records", module: "MCDeleteRecords",
	variable: "batches", init: "Init", vars: "vars",
	guard: "g.end <= Earliest(g.p)", wrongGuard: "g.base <= Earliest(g.p)", effect: `batches' = batches \ {g}`,
	unchanged: "topic, row, bookmark, locks, cache, doomed, seen, acks",
	next:      `Next \/ \E g \in batches : Step(g)`,
	property:  `batches \subseteq written`, claim: "[]Promise", listing: "SPECIFICATION OwnSpec INVARIANT Safety INVARIANT Promise",
}, {
	// This step may leave its variable as it is, so with a contradicting UNCHANGED it still stutters.
	name: "a published start offset", bounds: "CONSTANTS Ids = {0} Parts = {0} Servers = {1} Offsets = {0, 1}",
	model: "delete-records", module: "MCDeleteRecords",
	variable: "told", declarations: "VARIABLE told", init: `Init /\ told = 0`, vars: "<<vars, told>>",
	guard: "g = Earliest(0)", wrongGuard: "g <= Earliest(0)", effect: "told' = g", unchanged: "vars",
	next:     `(\E g \in Offsets : Step(g)) \/ (Next /\ UNCHANGED told)`,
	property: "[][told' >= told]_told", claim: "Promise", listing: "SPECIFICATION OwnSpec INVARIANT Safety PROPERTY Promise",
}}

func (v variation) definitions() string {
	return fmt.Sprintf(`%s
ownVars == %s
OwnInit == %s
Step(g) == %s /\ %s /\ UNCHANGED <<%s>>
OwnNext == %s
OwnSpec == OwnInit /\ [][OwnNext]_ownVars
Promise == %s
THEOREM OwnSpec => []Safety /\ %s

Twice(n) == 2 * n
Snapshot == <<%s>>
FairSpec == OwnSpec /\ WF_ownVars(OwnNext)
`, v.declarations, v.vars, v.init, v.guard, v.effect, v.unchanged, v.next, v.property, v.claim, v.variable)
}

var slips = []struct {
	name   string
	apply  func(*variation)
	code   int
	output string
}{
	{"none", func(*variation) {}, exitPass, "checked OwnSpec against Safety, Promise"},
	{"a wrong guard", func(v *variation) { v.guard = v.wrongGuard }, exitViolated, `\d  Step `},
	{"a guard that is never true", func(v *variation) { v.guard += ` /\ g # g` }, exitUndecided, `no model takes the step \w+!Step`},
	{"an UNCHANGED in the step", func(v *variation) { v.unchanged += ", " + v.variable }, exitUndecided, `no model takes the step \w+!Step`},
	{"an UNCHANGED around the step", func(v *variation) {
		v.next = strings.Replace(v.next, "Step(g)", `Step(g) /\ UNCHANGED `+v.variable, 1)
	}, exitUndecided, `no model takes the step \w+!Step`},
	{"the step is not in Next", func(v *variation) {
		v.next = strings.Replace(v.next, "Step(g)", "FALSE", 1)
	}, exitUndecided, `no model takes or checks the action \w+!Step`},
	{"the property is not listed", func(v *variation) {
		v.listing = "SPECIFICATION OwnSpec INVARIANT Safety"
	}, exitUndecided, `no model checks \w+!Promise`},
	{"the property is omitted on purpose", func(v *variation) {
		v.listing = "SPECIFICATION OwnSpec INVARIANT Safety\n\\* OMITS Promise: another model checks it."
	}, exitPass, `Promise: not checked, because \S+ omits it`},
	{"an unedited configuration", func(v *variation) {
		v.listing = "SPECIFICATION Spec INVARIANT Safety"
	}, exitUndecided, `no model checks \w+!OwnSpec`},
}

// sharedSpecCheck returns a function that runs "spec check", and returns its exit code and output. All its runs share their JVMs.
func sharedSpecCheck(t *testing.T) func(args ...string) (int, string) {
	finder := &cobra.Command{}
	finder.SetContext(t.Context())
	tool, err := locateTLC(finder)
	require.NoError(t, err)
	tool, release := tool.Shared()
	t.Cleanup(release)
	return func(args ...string) (int, string) {
		var out bytes.Buffer
		cmd := newSpecCheckCmd(func(*cobra.Command) (tlc.Tool, error) { return tool, nil })
		cmd.SilenceUsage = true
		cmd.SetArgs(append([]string{"--jobs", "1"}, args...))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		code := codeOf(cmd.ExecuteContext(t.Context()))
		return code, out.String()
	}
}

// Each usual slip in each correct variation gets the same verdict, and the same cause, on every route.
func TestSlipsOnEveryRoute(t *testing.T) {
	suite.Integration(t)
	check := sharedSpecCheck(t)
	for _, correct := range variations {
		extended, edited := exportEdited(t, "README.md"), exportEdited(t, "README.md")
		module := filepath.Join(edited, "models", correct.module+".tla")
		builtIn, err := os.ReadFile(module)
		require.NoError(t, err)
		for _, slip := range slips {
			t.Run(correct.name+"/"+slip.name, func(t *testing.T) {
				v := correct
				slip.apply(&v)
				cfg := v.listing + "\n" + v.bounds + "\n"
				for path, text := range map[string]string{
					filepath.Join(extended, "Own.tla"):               "---- MODULE Own ----\nEXTENDS " + v.module + "\n" + v.definitions() + "====\n",
					filepath.Join(extended, "Own.cfg"):               cfg,
					module:                                           strings.Replace(string(builtIn), "\n====", "\n"+v.definitions()+"====", 1),
					filepath.Join(edited, "models", v.module+".cfg"): cfg,
				} {
					require.NoError(t, os.WriteFile(path, []byte(text), 0o666))
				}
				for _, route := range [][]string{{filepath.Join(extended, "Own.cfg")}, {"--spec", extended, "--changed"}, {"--spec", edited, v.model}} {
					code, out := check(route...)
					assert.Equal(t, slip.code, code, "%v\n%s", route, out)
					assert.Regexp(t, slip.output, out, route)
				}
			})
		}
	}
}

// A correct edit that only a refinement or the inductive invariant objects to is undecided, and so is one that disables an action.
func TestEditsThatAreNotWrong(t *testing.T) {
	suite.Integration(t)
	check := sharedSpecCheck(t)
	const removal = `    /\ batches' = batches \ {b}`
	waits := exportEdited(t, "DeleteRecords.tla", removal, "    /\\ \\A q \\in Parts : lock[q] = None\n"+removal)
	for _, c := range []struct {
		dir, args, output string
		nightly           bool
	}{
		{dir: waits, args: "advance-is-delete-records",
			output: `(?s)Advance no longer refines DeleteRecords.*effect of Sweep, whose guard lock\[q\] = None is false`},
		{dir: exportEdited(t, "Purge.tla", "gone' = gone \\cup {g}", "gone' = gone \\cup {g, top}"), args: "purge --set MaxOps=1",
			output: "the guarantees hold, but the inductive invariant Inv does not"},
		{dir: exportEdited(t, "Purge.tla", "mem.applied = marker.p - 1", "mem.applied = marker.p"), args: "purge --set MaxOps=1",
			output: "the change disables .*Purge!PurgeSwitch"},
		{dir: waits, args: "--changed", nightly: true,
			output: "verdict undecided: the edited DeleteRecords.tla keeps its guarantees, but Advance no longer refines"},
		{dir: exportEdited(t, "Purge.tla", ` /\ ConsumerOK`, ""), args: "--changed", nightly: true,
			output: "(?s)Purge: undecided: .*verdict undecided: .*Inv may need strengthening"},
	} {
		t.Run(c.args, func(t *testing.T) {
			if c.nightly {
				suite.Nightly(t)
			}
			code, out := check(append(strings.Fields(c.args), "--spec", c.dir)...)
			require.Equal(t, exitUndecided, code, out)
			require.Regexp(t, c.output, out)
		})
	}
}
