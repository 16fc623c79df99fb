package userspec

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

func TestMain(m *testing.M) {
	defer tlc.KeepJVMs()()
	m.Run()
}

func findTLC(t testing.TB) tlc.Tool {
	tool, err := tlc.Find(t.Context(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	return tool
}

// optionsFor returns the options for a configuration in testdata, with other values for some constants.
func optionsFor(t testing.TB, config string, settings ...string) Options {
	dir, err := filepath.Abs("testdata")
	require.NoError(t, err)
	m, err := models.FromFile(dir, nil, filepath.Join(dir, config+".cfg"), "")
	require.NoError(t, err)
	m, err = models.Override(dir, m, settings, t.TempDir())
	require.NoError(t, err)
	return Options{Spec: dir, Model: m, Settings: settings, Timeout: 2 * time.Minute}
}

// traceOf reads a trace in a short form. Semicolons separate the events, and each is an action, its arguments in
// parentheses, and the members of its state, as in `Probe(1,2) "end":2`. Arguments by name follow "=", as in `Read(="g":1)`.
func traceOf(t testing.TB, short string) *Trace {
	var lines strings.Builder
	for event := range strings.SplitSeq(short, ";") {
		call, state, _ := strings.Cut(strings.TrimSpace(event), " ")
		action, args, _ := strings.Cut(strings.TrimSuffix(call, ")"), "(")
		if byName, ok := strings.CutPrefix(args, "="); ok {
			args = "{" + byName + "}"
		} else {
			args = "[" + args + "]"
		}
		fmt.Fprintf(&lines, `{"action":%q,"args":%s,"state":{%s}}`+"\n", action, args, state)
	}
	trace, err := Read(strings.NewReader(lines.String()), "t")
	require.NoError(t, err)
	return trace
}

// summary returns the verdict, the line and the words of a report on one line.
func summary(r Report) string {
	parts := []string{r.Verdict.String()}
	for _, x := range r.Rejections {
		parts[0] += fmt.Sprintf(" at %d", x.Line)
		parts = append(parts, x.Summary, x.Reason, x.Harm.Problem, "hint: "+x.Harm.Hint+".", "enabled: "+strings.Join(x.Enabled, ", ")+".")
		for _, p := range x.Harm.Parts {
			parts = append(parts, "fails: "+p.Expression, "part: "+p.Statement+".")
		}
	}
	if r.Coverage != nil {
		parts = append(parts, fmt.Sprintf("%+v", *r.Coverage))
	}
	return strings.Join(append(parts, r.Reason), " | ")
}

// A verdictCase is a trace in the form of traceOf, with the start of its summary and further parts of that.
type verdictCase struct {
	trace, verdict string
	words          []string
}

func is(trace, verdict string, words ...string) verdictCase {
	return verdictCase{trace, verdict, words}
}

func requireVerdicts(t *testing.T, o Options, cases ...verdictCase) {
	t.Helper()
	suite.Integration(t)
	var list []*Trace
	for _, c := range cases {
		list = append(list, traceOf(t, c.trace))
	}
	reports, err := Validate(t.Context(), findTLC(t), o, list)
	require.NoError(t, err)
	for i, c := range cases {
		got := summary(reports[i])
		ok := strings.HasPrefix(got, c.verdict+" |")
		for _, word := range c.words {
			ok = ok && strings.Contains(got, word)
		}
		if !ok {
			t.Errorf("%s\nwant %s with %q\n got %s", c.trace, c.verdict, c.words, got)
		}
	}
}

func TestEventsAreStepsOfNext(t *testing.T) {
	requireVerdicts(t, optionsFor(t, "Gateway", "MaxEnd=2"),
		is(`Produce "end":1; Probe(="g":1,"o":1) "call":{"1":{"pc":"read"}}; Read(1); Store "stored":1`, "pass",
			"Unused:[Recreate Land TimeOut Refresh ListOffsets]", "Uncompared:[asked cache cut earliest id late]",
			"Checked:[AckedRemovalStays NoDeletedRecord NoFreshLoss]"),
		is(`Produce; Probe(null,1); Read(2); Next "stored":1`, "pass", "Unused:[Recreate Land TimeOut Refresh ListOffsets]"),
		is(`Produce; Probe(1,2)`, "fail at 2", "fails: o <= end", "end is 1 and o is 2; the action requires", "hint: .",
			"enabled: Produce, Recreate, Refresh(g=1), Refresh(g=2), ListOffsets(g=1), ListOffsets(g=2), Probe(g=1 o=1), Probe(g=2 o=1)."),
		is(`Produce "end":2`, "fail at 1", "fails: end' = end + 1", "the trace has end = 2, but the specification allows only 1 (end is 0 before the step)"),
		is(`Produce "cut":1`, "fail at 1", "fails: UNCHANGED", "the trace has cut = 1, but the specification allows only 0 |"),
		is(`Produce; Probe "call":{"2":{"pc":"read","o":1,"id":3}}`, "fail at 2", "the trace has call[2].id = 3, but the specification allows only 0"),
		is(`Produce; Probe(1); Read; Store(2)`, "fail at 4", `fails: call[g].pc = "store"`),
		// The definitions alone allow these steps. Next does not.
		is(`Land({"pc":"store","o":0,"id":0})`, "fail at 1", `fails: w \in late`),
		is(`Probe(1,0)`, "fail at 1", `fails: o \in 1 .. MaxEnd`),
		is(`Refresh("1")`, "fail at 1", "a string, not a number", "hint: ."),
		is(`Init "end":1; Produce`, "fail at 1", "does not allow this initial state", "fails: end = 0"),
	)
}

func TestTraceMustCompareSomething(t *testing.T) {
	requireVerdicts(t, optionsFor(t, "Gateway"),
		is(`Produce; Probe`, "undecided", "compares nothing"),
		is(`Produce "call":{"1":{}}; Probe(null)`, "undecided", "compares nothing"),
		is(`Init "end":0`, "undecided", "no event after Init"),
		is(`Produce; Read`, "fail at 2"),
		is(`Produce "late":[]`, "pass"),
	)
}

func TestBoundsOfTheModel(t *testing.T) {
	const hint = "if MaxEnd = 2 only bounds the model, the trace may be right: raise it with --set MaxEnd=1000000"
	long := []string{`Produce; Produce; Produce "end":3`, `Produce; Produce; Probe(1,3)`, `Produce; Produce; Probe(1) "asked":3`}
	const doubt = "line 3 is wrong unless MaxEnd only bounds the model"
	requireVerdicts(t, optionsFor(t, "Gateway"),
		is(long[0], "undecided at 3", hint, doubt), is(long[1], "undecided at 3", hint, doubt), is(long[2], "undecided at 3", hint, doubt))
	requireVerdicts(t, optionsFor(t, "Gateway", "MaxEnd=2"), is(long[0], "fail at 3", hint), is(long[1], "fail at 3", hint), is(long[2], "fail at 3", hint))
	requireVerdicts(t, optionsFor(t, "Gateway", "MaxEnd=2000000000"), is(long[0]+"; Probe(1,3)", "pass"), is(long[1], "fail at 3", "fails: o <= end"))

	o := optionsFor(t, "Gateway")
	o.Silent = []string{"Produce"}
	requireVerdicts(t, o, is(`Refresh "end":3`, "undecided at 1", hint))

	// Each of the constraints, the view and the symmetry would lose the states that these traces need.
	requireVerdicts(t, optionsFor(t, "Shapes", "Nodes={a,b,c,d,e,f,g,h,i,j,k,l,m}"),
		is(`Up; Up "n":2; Pass("m","a")`, "pass", "Ignored:[Small Still]"),
		is(`Jump; Show "published":2`, "pass"),
	)
}

func TestFormsOfActions(t *testing.T) {
	requireVerdicts(t, optionsFor(t, "Shapes"),
		is(`In!Send(2); Out!Send(="m":1); Receive(1) "in":[2],"out":[]`, "pass", "Unused:[In!Receive Up Wrap Pass Show Hide Halve Jump Rest]"),
		is(`In!Send(2); Out!Receive`, "fail at 2", "fails: queue # <<>>", "part: ."),
		is(`In!Send(2); In!Receive(1)`, "fail at 2", "the trace has m = 1, but the specification allows only 2"),
		is(`Init "n":1; Up; Wrap "n":0`, "pass"),
		is(`Init "n":1; Wrap`, "fail at 2", "fails: ~(n < top)"),
		is(`Pass(="to":"a"); Pass "owner":"b"`, "pass"),
		is(`Pass(="to":"a"); Pass("b")`, "fail at 2", "fails: owner = from"),
		is(`Up; Show "published":2; Hide "published":0`, "pass"),
		is(`Init "n":1; Show; Hide "published":1`, "fail at 3"),
		is(`Init "n":1; Hide`, "fail at 2", "published = 0"),
		is(`Halve "n":0`, "pass"),
		is(`In!Send; Halve`, "fail at 2", "fails: in = <<>>"),
		is(`Rest "n":0; MCRest`, "pass"),
		is(`Rest "n":1`, "fail at 1"),
	)
	requireVerdicts(t, optionsFor(t, "Shapes", "Limit=2000000000"), is(`Jump "n":1999999999`, "pass"), is(`Jump "n":-1`, "fail at 1"))
}

// If every action is silent, the states before the first event are the reachable ones, which TLC counts too.
func TestStepsAreThoseOfTLC(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		config, event string
		settings      []string
	}{{"Shapes", `Jump "n":0`, nil}, {"Gateway", `Refresh(1)`, []string{"Gateways={1}"}}} {
		o := optionsFor(t, c.config, c.settings...)
		text, err := os.ReadFile(o.Model.Cfg)
		require.NoError(t, err)
		whole := filepath.Join(t.TempDir(), "Whole.cfg")
		require.NoError(t, os.WriteFile(whole, []byte(tlc.ParseConfigFile(string(text)).Without("CONSTRAINT", "ACTION_CONSTRAINT", "SYMMETRY", "VIEW").String()), 0o666))
		tool, release := findTLC(t).Shared()
		defer release()
		res, err := tlc.Run(t.Context(), tool, tlc.Options{Dir: o.Spec, Module: o.Model.Module, Config: whole, Short: true})
		require.NoError(t, err)
		require.Equal(t, tlc.Pass, res.Verdict, res.Reason)

		o.Silent = []string{"Next"}
		requireVerdicts(t, o, is(c.event, "pass", fmt.Sprintf("MostStates:%d Partial:}", res.Distinct)))
	}
}

func TestJSONMatchesValues(t *testing.T) {
	var cases []verdictCase
	for _, state := range []string{
		`"flag":true`, `"name":"1"`, `"who":"a"`, `"seq":[1,2.0]`, `"seq":{"2":2}`, `"record":{"y":[]}`,
		`"set":[{"k":1},{"v":1}]`, `"set":[{"v":2},{"v":1},{"v":2},{"k":1,"v":1},{"k":1,"v":2}]`,
		`"byModel":{"b":false}`, `"byModel":[["b",false],["a",true]]`, `"byZero":[5,6]`, `"byZero":{"0":5}`,
		`"byTuple":{"[1,\"b\"]":"b"}`, `"byTuple":{"<<1,a>>":"a"}`, `"byTuple":[[[1,"a"],"a"],[[1,"b"],"b"]]`,
		`"bag":{"{\"to\":\"a\"}":2}`, `"bag":[[{"to":"b"},1],[{},2]]`,
	} {
		cases = append(cases, is(`Member "chosen":-4,`+state, "pass"))
	}
	for state, words := range map[string]string{
		`"flag":1`: "flag = 1", `"name":1`: `allows only "1"`, `"who":"b"`: "allows only a",
		`"seq":[2,1]`: "seq[1] = 2", `"seq":[1]`: "only <<1, 2>>", `"seq":{"3":2}`: `the key "3" in seq`, `"seq":[[1,1],[2,2]]`: "seq[1]",
		`"record":{"y":{}}`: "record.y", `"record":{"k":1}`: `the key "k" in record`, `"record":[1,[]]`: "record =",
		`"set":[{"k":1}]`: "the trace has no such element", `"set":[{"v":1},{"v":1}]`: "the trace has no such element",
		`"set":[{"v":1},{"v":3}]`: "has [k |-> 1, v |-> 2] instead", `"set":[{},{},{"k":2}]`: "the specification has no such element",
		`"byModel":[["a",true]]`: "<<b, FALSE>>", `"byZero":[6,5]`: "byZero[0] = 6",
		`"byTuple":{"[1,\"b\"]":"a"}`: "byTuple[<<1, b>>]", `"bag":[[{"to":"a"},1],[{"to":"b"},1]]`: "instead",
	} {
		cases = append(cases, is(`Member "chosen":-4,`+state, "fail at 1", words))
	}
	requireVerdicts(t, optionsFor(t, "Data"), cases...)
}

func TestLoggedValuesSelectFromHugeSets(t *testing.T) {
	requireVerdicts(t, optionsFor(t, "Data"),
		is(`Number(7) "chosen":7`, "pass"), is(`Number "chosen":7`, "pass"), is(`Number(0)`, "fail at 1"), is(`Number("x")`, "fail at 1"),
		is(`Subset([99,3]) "chosen":[3,99]`, "pass"), is(`Subset([])`, "pass"), is(`Subset([101])`, "fail at 1"),
		is(`Record({"id":5}) "chosen":{"at":"b"}`, "pass"), is(`Record({"id":-5})`, "fail at 1"),
		is(`Function({"a":1,"b":2}) "chosen":{"b":2}`, "pass"), is(`Function([["a",1],["b",2]])`, "pass"), is(`Function({"a":1,"b":-2})`, "fail at 1"),
		is(`List([4,4]) "chosen":[4,4]`, "pass"), is(`List([-4])`, "fail at 1"),
		is(`Pair([3,"x"])`, "pass"), is(`Pair([3,"y"])`, "fail at 1"), is(`Pair([3])`, "fail at 1"), is(`Pair(3)`, "fail at 1"),
		is(`Member "flag":true`, "undecided", "Int cannot be enumerated"),
		is(`Record({"at":"a"})`, "undecided", "Nat cannot be enumerated"),
	)
}

func TestProperties(t *testing.T) {
	requireVerdicts(t, optionsFor(t, "Account"),
		is(`Init "balance":1; Withdraw(1); Tick`, "pass", "Checked:[Solvent Forward] Liveness:[Ages]"),
		is(`Tick; Withdraw(2); Deposit(2)`, "fail at 2", "it violates Solvent", "fails: balance >= 0"),
		is(`Tick; Rewind "day":0`, "fail at 2", "it violates Forward", "fails: day' >= day"),
		// The initial balance is 0 or 1, and only a later event can tell whether the account was overdrawn.
		is(`Withdraw(1); Deposit(2); Report(2)`, "pass"),
		is(`Withdraw(1); Deposit(2); Report(1)`, "fail at 3", "possible only if Solvent was violated at line 1"),
		is(`Withdraw(1); Deposit(2)`, "undecided at 1", "violates Solvent, and one that does not"),
		is(`Init "balance":1; Deposit(2); Audit`, "fail at 3", "fails: Assert("),
		is(`Init "balance":0; Share`, "undecided", `at line 2, TLC cannot evaluate 6 \div balance, at Account.tla:14`),
		is(`Share "balance":6`, "pass"),
	)
	requireVerdicts(t, optionsFor(t, "AccountRandom"), is(`Gamble "balance":7; Gamble "balance":7`, "undecided at 1", "RandomElement"))
}

func TestSilentActions(t *testing.T) {
	const timedOut = `Produce; Probe(1,1); Read; TimeOut; `
	o := optionsFor(t, "Gateway")
	requireVerdicts(t, o, is(timedOut+`Refresh "stored":1`, "fail at 5"))
	o.Silent = []string{"Land"}
	requireVerdicts(t, o,
		is(timedOut+`Refresh "stored":1`, "pass", "SilentSteps:1", "Unused:[Recreate Store ListOffsets]"),
		is(timedOut+`Land "stored":1`, "pass", "SilentSteps:0"),
		is(timedOut+`Refresh "stored":2`, "fail at 5"),
	)

	o = optionsFor(t, "Account")
	o.Silent, o.MaxSilent = []string{"Tick"}, 3
	requireVerdicts(t, o, is(`Audit "day":3; Audit "day":6`, "pass", "SilentSteps:6"), is(`Audit "day":4`, "undecided at 1", "more than 3 silent steps"))
}

func TestLimitOfStates(t *testing.T) {
	o := optionsFor(t, "Shapes", "Limit=300")
	last, wrong := `Init "owner":"a"; Jump; Show "published":300`, `Init "owner":"a"; Jump; Show "published":301`
	requireVerdicts(t, o, is(last, "pass", "Partial:}"), is(wrong, "fail at 3"))

	o.MaxStates = 300
	requireVerdicts(t, o,
		is(last, "undecided at 3", "from line 2 on", "--max-states"), is(wrong, "undecided at 3"),
		is(`Jump; Show "published":1`, "pass", "Partial:from line 1 on"),
	)

	// The first attempt runs out of steps and narrows. A later one keeps all states.
	o.MaxStates = 301
	idle := `Init "owner":"a"; Jump; ` + strings.Repeat(`Pass; `, 10)
	requireVerdicts(t, o, is(idle+`Show "published":300`, "pass", "Partial:}"), is(idle+`Show "published":301`, "fail at 13"))

	// If the specification can violate an invariant, so may the states that were left out.
	o = optionsFor(t, "Account")
	o.MaxStates = 2
	requireVerdicts(t, o,
		is(`Withdraw(1); Report(0); Deposit; Deposit`, "undecided", "can violate a property"),
		is(`Withdraw(1); Deposit; Report(2)`, "undecided at 2", "--max-states"),
	)
}

func TestTimeLimit(t *testing.T) {
	o := optionsFor(t, "Gateway", "MaxEnd=2000000000")
	o.Timeout = time.Second
	requireVerdicts(t, o, is(`Probe(1)`, "undecided"))
}

func TestUnknownNames(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct{ config, trace, want string }{
		{"Gateway", `Read; Porbe`, `t:2: unknown action "Porbe" (similar: Probe)`},
		{"Gateway", `Produce; Init`, `t:2: only the first event can be Init`},
		{"Gateway", `Probe(="G":1)`, `t:1: Probe has no parameter "G" (similar: g)`},
		{"Gateway", `Read(1,2)`, `t:1: too many arguments: Read(g) takes 1 argument`},
		{"Gateway", `Read "stord":1`, `t:1: unknown variable "stord" (similar: stored)`},
		{"Gateway", `Produce "call":{"1":{"PC":"idle"}}`, `t:1: unknown field "PC" in call[1] (similar: pc)`},
		{"Data", `Number(1) "set":[{"key":1},{}]`, `t:1: unknown field "key" in set; the fields are k, v`},
		{"Data", `Record({"id":1,"att":"a"})`, `t:1: unknown field "att" in v (similar: at)`},
		{"Shapes", `Unused`, `t:1: Unused is defined, but it is no action of the configuration's next-state relation`},
		{"Shapes", `Up!Send`, `t:1: unknown action "Up!Send"`},
	} {
		_, err := Validate(t.Context(), findTLC(t), optionsFor(t, c.config), []*Trace{traceOf(t, c.trace)})
		require.ErrorAs(t, err, new(*traces.LineError), c.trace)
		require.ErrorContains(t, err, c.want)
	}
	o := optionsFor(t, "Gateway")
	o.Silent = []string{"Lands"}
	_, err := Validate(t.Context(), findTLC(t), o, []*Trace{traceOf(t, "Produce")})
	require.ErrorIs(t, err, ErrSilent)
	require.ErrorContains(t, err, "similar: Land")
}
