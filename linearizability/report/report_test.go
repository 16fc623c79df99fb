package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/model/op"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// markup is hostile HTML: it runs a script or makes a request if a page fails to escape it.
const markup = `</script><img/src=x/onerror=console.error(1)><!--`

// sample is a page with every table and two runs. In them, replica 1 purges at the wrong
// op, and replica 3 finishes the purge only after a power loss.
func sample() Page {
	t := Timeline{Replicas: 3, Partitions: 1, Faults: []Fault{{"link 1 to 3 cut", 300, 520}, {"lossy network", 100, 900}}}
	r := rand.New(rand.NewPCG(1, 2))
	names := []string{"append", "poll", "store-bookmark", "list-offsets"}
	for c := range 4 {
		at := int64(10 + c*7)
		for at < 1500 {
			d := 8 + r.Int64N(40)
			g := 0
			if at > 400 {
				g = 1
			}
			o := Operation{Process: c, Name: names[r.IntN(len(names))], Start: at, End: at + d, Outcome: "ok", Generation: g, Detail: `payload "<a&b>"`}
			switch r.IntN(14) {
			case 0:
				o.Outcome, o.Generation = "info", -1
			case 1:
				o.Outcome, o.Generation = "fail", -1
			}
			t.Operations = append(t.Operations, o)
			at += d + r.Int64N(12)
		}
	}
	t.Operations = append(t.Operations, Operation{Process: 9, Name: "purge", Start: 380, End: 470, Outcome: "ok", Generation: 1})
	ev := func(at int64, id int, a observe.Action, n op.Number, g op.Generation) {
		t.Events = append(t.Events, observe.Event{Time: at, Replica: id, Action: a, Op: n, Generation: g})
	}
	for id := 1; id <= 3; id++ {
		ev(0, id, observe.Boot, 0, 0)
		ev(4, id, observe.Serve, 0, 0)
	}
	ev(8, 2, observe.BecomeLeader, 2, 0)
	ev(400, 2, observe.Commit, 41, 1)
	t.Events[len(t.Events)-1].Kind = "purge"
	for id := 1; id <= 3; id++ {
		at := 400 + int64(id)*6
		ev(at, id, observe.PurgeBegin, 41, 1)
		if id == 3 {
			ev(at+3, id, observe.PowerLoss, 0, 0)
			ev(at+40, id, observe.Boot, 41, 0)
			at += 50
		}
		ev(at+9, id, observe.PurgeSwitch, 41, 1)
		ev(at+15, id, observe.PurgeComplete, []op.Number{40, 41, 41}[id-1], 1)
		if id == 3 {
			ev(at+22, id, observe.Serve, 0, 1)
		}
	}
	ev(800, 2, observe.ProcessCrash, 0, 0)
	ev(850, 1, observe.BecomeLeader, 60, 1)
	ev(900, 2, observe.Boot, 60, 1)
	ev(920, 2, observe.Serve, 60, 1)
	ev(1000, 1, observe.PurgeDuplicate, 70, 1)
	ev(1200, 1, observe.Checkpoint, 80, 1)
	slices.SortStableFunc(t.Events, func(a, b observe.Event) int { return int(a.Time - b.Time) })
	return Page{
		Title: "purgelab demo", Lead: "Design ordered, persisted, 3 replicas.", Verdict: Fail,
		Checks: []Check{
			{Layer: "specification", Name: "ordered-local", Verdict: Pass, Detail: "120,418 distinct states", Seconds: 6.1},
			{Layer: "history", Name: "seed 7", Verdict: Fail, Property: "Linearizable", Detail: "poll read a message of generation 0", Replay: "purgelab run --seed 7 --defect local-boundary", Seconds: .4},
			{Layer: "trace", Name: "seed 7", Verdict: "", Detail: "TLC is missing"},
		},
		Models: []Model{{Name: "ordered-local", Module: "MCOrderedLocal.tla", Expected: "pass", Got: "pass", Verdict: Pass, Distinct: 120418, Depth: 31, Seconds: 6.1, Why: "One replica, every durable step, every crash point."}},
		Faults: []Counter{{"planned", "power-loss", 3}, {"effects", "messages lost", 1234}, {"effects", "process crashes", 12}, {"effects", "power losses", 0}},
		Runs: []Run{
			{Name: "seed 7", Verdict: Fail, Property: "Linearizable", Reason: "no order explains the history", Replay: "purgelab run --seed 7",
				Violations: []Violation{
					{Property: "BoundaryAgreement", Reason: "op 41 here and op 40 there", Ops: []op.Number{41, 40}, At: 427, Replica: 2},
					{Property: "NoStuckReplica", At: 1500, Partition: AnyPartition},
				},
				Settings: []Setting{{"replicas", "3"}, {"faults", "all"}}, Timeline: t, Porcupine: `<html><body><script>let a = "<p>";</script>hello "porcupine"</body></html>`},
			{Name: "seed 8", Verdict: Pass, Timeline: t},
		},
		Footer: "purgelab, revision abc",
	}
}

// checkedSample checks a history in which a poll returns a purged message. The times
// exceed what a JavaScript number holds exactly.
func checkedSample(t *testing.T) Page {
	var lines []string
	add := func(process, partition int, f, request, reply string) {
		for _, e := range [][2]string{{"invoke", request}, {"ok", reply}} {
			lines = append(lines, fmt.Sprintf(`{"process":%d,"type":%q,"f":%q,"value":%s,"time":%d,"partition":%d}`,
				process, e[0], f, e[1], 1<<60+1000*len(lines), partition))
		}
	}
	add(0, 0, "append", `{"payloads":["other"]}`, `{"position":"i1:g0:0"}`)
	add(0, 1, "append", `{"payloads":["`+markup+`"]}`, `{"position":"i1:g0:0"}`)
	add(1, 1, "purge", `{"intent":1}`, `{"position":"i1:g1:0"}`)
	add(2, 1, "poll", `{"strategy":"first","max":10}`, `{"position":"i1:g1:0","records":["`+markup+`"]}`)
	file := filepath.Join(t.TempDir(), "history.jsonl")
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644))
	c, err := contract.Find("restart")
	require.NoError(t, err)
	h, err := contract.Load(foreign.Auto, file)
	require.NoError(t, err)
	found, err := c.Judge(t.Context(), h, contract.Options{})
	require.NoError(t, err)
	r := Checked(h, found.Partitions, Order)
	r.Verdict, r.Replay = Fail, markup
	return Page{Title: markup, Verdict: Fail, Runs: []Run{r}}
}

// counterexampleSample returns a page with a counterexample in which two replicas purge at
// different log indexes.
func counterexampleSample(t *testing.T) Page {
	var trace []tlc.Step
	add := func(action, last, first, second string) {
		s := tlc.Step{Number: len(trace) + 1, Action: action}
		const rest = `, up |-> TRUE, held |-> 0, bm |-> (k1 :> [o |-> 2, op |-> 1] @@ k2 :> [o |-> -1, op |-> 0])]`
		for _, b := range [][2]string{
			{"rep", "(r1 :> [" + first + rest + " @@ r2 :> [" + second + rest + ")"}, {"last", last},
			{"log", `<<[k |-> "append", id |-> "` + markup + `"]>>`},
		} {
			v, err := tlc.ParseValue(b[1])
			require.NoError(t, err)
			s.State = append(s.State, tlc.Binding{Name: b[0], Value: v})
		}
		trace = append(trace, s)
	}
	add("Initial predicate", `[a |-> "Init"]`, "gen |-> 0, floor |-> 0", "gen |-> 0, floor |-> 0")
	add("PurgeLocally", `[a |-> "PurgeLocally", r |-> r1, g |-> 1]`, "gen |-> 1, floor |-> 1", "gen |-> 0, floor |-> 0")
	add("PurgeLocally", `[a |-> "PurgeLocally", r |-> r2, g |-> 1]`, "gen |-> 1, floor |-> 1", "gen |-> 1, floor |-> 0")
	o := models.Outcome{Verdict: tlc.Fail, Result: &tlc.Result{Verdict: tlc.Fail, Property: "BoundaryAgreement", Trace: trace}}
	return Page{Verdict: Fail, Runs: []Run{Counterexample(o, "purgelab spec check mine.cfg")}}
}

func render(t *testing.T, p Page) string {
	var b bytes.Buffer
	require.NoError(t, Write(&b, p))
	require.LessOrEqual(t, b.Len(), MaxBytes)
	return b.String()
}

// dataOf returns the JSON of a page's first run.
func dataOf(t *testing.T, html string) (d runData) {
	_, text, _ := strings.Cut(html, `<script type="application/json">`)
	text, _, _ = strings.Cut(text, "</script>")
	require.NoError(t, json.Unmarshal([]byte(text), &d))
	return d
}

func TestPageIsSelfContainedAndDeterministic(t *testing.T) {
	html := render(t, sample())
	require.Empty(t, regexp.MustCompile(`(?i)(src|href|url)\s*[=(]|<link|@import`).FindAllString(html, -1))
	require.NotContains(t, html, "ZgotmplZ", "the template refused a value")
	require.Equal(t, html, render(t, sample()))
}

func TestPageShowsVerdicts(t *testing.T) {
	p := sample()
	slices.Reverse(p.Runs)
	html := render(t, p)
	require.Contains(t, html, `<span class="badge big fail">fail</span>`)
	require.Contains(t, html, `purgelab run --seed 7 --defect local-boundary`)
	require.Contains(t, html, `120,418`)
	require.Contains(t, html, `tile undecided"><b>trace</b>`, "an empty verdict is undecided")
	require.Contains(t, html, `srcdoc="&lt;html&gt;`)
	require.Less(t, strings.Index(html, Promise("BoundaryAgreement")), strings.Index(html, "<h2>Verdicts"), "the failed run comes first")
}

func TestCheckedHistory(t *testing.T) {
	html := render(t, checkedSample(t))
	require.NotContains(t, html, "<img")
	require.Contains(t, html, "A message that a purge or a deletion removed is never read again.")
	d := dataOf(t, html)
	require.Equal(t, []violationData{{At: 8, Partition: 1, Purge: &purgeKey{"1", 1, 5, 6}}}, d.Violations)
	var rows []int
	for _, o := range d.Operations.Items {
		rows = append(rows, o.Involved[0])
	}
	require.Equal(t, []int{0, 1, 2, 3}, rows)
	require.Equal(t, opData{
		Client: "1", Partition: 1, PartitionName: "1", Name: "purge", Start: 5, End: 6, Outcome: "ok", Purge: true, Request: "purge of intent 1", Reply: "i1:g1:0",
		Line: "5", Call: "1152921504606850976", Return: "1152921504606851976", Involved: map[int]int{0: 2},
	}, d.Operations.Items[2])
}

func TestViolationOfAnInvariantHighlightsTheRead(t *testing.T) {
	r := Run{
		Violations: []Violation{{At: 5, Replica: 1, Action: observe.Answer, Request: "poll first max 1", Ops: []op.Number{43}}, {At: 6, Answered: true}},
		Timeline: Timeline{Operations: []Operation{
			{Name: "poll", Start: 1, End: 2, Outcome: "ok"}, {Name: "append", Start: 3, End: 6, Outcome: "ok"}, {Name: "poll", Start: 4, End: 7, Outcome: "ok"},
		}},
	}
	d := dataOf(t, render(t, Page{Runs: []Run{r}}))
	require.Equal(t, violationData{At: 5, Replica: 1, Ops: []op.Number{43}, Action: observe.Answer}, d.Violations[0])
	for i, want := range []map[int]int{nil, {1: 0}, {0: 0}} {
		require.Equal(t, want, d.Operations.Items[i].Involved)
	}
}

func TestCounterexampleUsesTheRowsOfATrace(t *testing.T) {
	d := dataOf(t, render(t, counterexampleSample(t)))
	require.Equal(t, []string{"replica 1", "replica 2"}, d.Columns)
	require.Equal(t, []string{"status", "generation", "boundary", "bookmarks", "held"}, d.Rows)
	last := d.Steps.Items[2]
	require.Equal(t, 2, last.Replica)
	require.Equal(t, "purges everything that its own journal holds: generation 1", last.Text)
	require.Equal(t, map[int][]string{0: {"serving", "1", "op 1", "k1=2", "0"}, 1: {"serving", "1", "op 0", "k1=2", "0"}}, last.States)
	require.Equal(t, []string{"[append(id=" + markup + ")]"}, last.Shared)
}

func TestEveryPropertyHasAPromise(t *testing.T) {
	manual, err := os.ReadFile("../../docs/guarantees.md")
	require.NoError(t, err)
	names := []string{tlc.Deadlock, tlc.Assumption, tlc.Assertion}
	for _, m := range regexp.MustCompile("(?m)^\\| `([A-Z]\\w+)` \\|").FindAllSubmatch(manual, -1) {
		names = append(names, string(m[1]))
	}
	configs, err := filepath.Glob("../../spec/*/*.cfg")
	require.NoError(t, err)
	configs = slices.DeleteFunc(configs, func(file string) bool {
		return strings.Contains(file, "witnesses") || filepath.Base(filepath.Dir(file)) == tlc.TraceDir
	})
	checked := regexp.MustCompile(`(?m)^(?:INVARIANTS?|PROPERTY|PROPERTIES)\b(.*(?:\n +\w.*)*)`)
	for _, file := range configs {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range checked.FindAllSubmatch(text, -1) {
			names = append(names, strings.Fields(string(m[1]))...)
		}
	}
	require.Subset(t, names, []string{"TraceAccepted", "RefinesPartition"})
	for _, name := range names {
		require.NotContains(t, Promise(name), name)
	}
	require.Contains(t, Promise("Mine"), "Mine")
}

func TestGroupsHaveScalesOfTheirOwn(t *testing.T) {
	g := groups(sample().Faults)
	require.Len(t, g, 2)
	require.Equal(t, 100, share(g[0][0].N, g[0]))
	require.Equal(t, 100, share(g[1][0].N, g[1]))
	require.Equal(t, 1, share(g[1][1].N, g[1]), "what is not zero is to be seen")
	require.Equal(t, 0, share(g[1][2].N, g[1]))
}

func TestModelsOfEachVerdict(t *testing.T) {
	p := sample()
	p.Models = append(p.Models, Model{Name: "failing", Verdict: Fail}, Model{Name: "open"})
	html := render(t, p)
	require.Equal(t, 1, strings.Count(html, "not as expected"))
	require.Equal(t, 1, strings.Count(html, "no verdict"))
}
