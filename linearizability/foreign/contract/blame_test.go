package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// corruptReply changes one thing in the reply to o. It may take a record from the reply to another operation.
func corruptReply(o, other *operation.Op, r *rand.Rand) {
	a, change := &o.Answer, 1-2*r.IntN(2)
	switch k := r.IntN(4); {
	case a.Code != op.OK:
	case k == 0 && o.F == operation.Poll && len(other.Answer.Records) > 0:
		a.Records, a.Position = other.Answer.Records[:1], other.Answer.Position
	case k == 1 && len(a.Records) > 1:
		a.Records = slices.Concat(a.Records[1:], a.Records[:1])
	case len(a.Records) > 0:
		n := r.IntN(len(a.Records))
		a.Records = slices.Delete(slices.Clone(a.Records), n, n+1)
	case a.Count != nil:
		a.Count = number(max(int(*a.Count)+change, 0))
	case a.Position != nil && !a.Position.Opaque() && a.Position.Offset > 0:
		a.Position = new(*a.Position)
		a.Position.Offset += int64(change)
	}
}

// If one corrupted reply makes a correct history fail, the explanation cites that operation. With one client, the
// first violation also blames the first reply at which the history can no longer be right.
func TestCorruptedReplyIsBlamed(t *testing.T) {
	suite.Integration(t)
	requireBlame(t, worlds, func(w kept) Contract { return find(t, w.name) })
}

func TestCorruptedReplyIsBlamedUnderLimits(t *testing.T) {
	suite.Integration(t)
	requireBlame(t, lifecycleWorlds, func(w kept) Contract { return w.with(find(t, w.name)) })
}

func TestCorruptedReplyIsBlamedUnderRetention(t *testing.T) {
	suite.Integration(t)
	// The allowance removes only the oldest messages, and a limit for each subject removes others too.
	oldestFirst := slices.DeleteFunc(slices.Clone(lifecycleWorlds), func(w kept) bool { return w.with(find(t, w.name)).Limits.PerSubject > 0 })
	requireBlame(t, oldestFirst, func(w kept) Contract { return find(t, w.name, "retention") })
}

func requireBlame(t *testing.T, worlds []kept, contractOf func(kept) Contract) {
	failing := 0
	for _, w := range worlds {
		c := contractOf(w)
		judge := func(ops []operation.Op) *Report {
			report, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{Checker: "fast"})
			require.NoError(t, err)
			return report
		}
		for seed := range 15 * seedCount() {
			r, clients := rand.New(rand.NewPCG(seed, 7)), 1+int(seed%2)*2
			ops := w.record(r, clients, 10+r.IntN(30), 0)
			corrupted := &ops[r.IntN(len(ops))]
			corruptReply(corrupted, &ops[r.IntN(len(ops))], r)
			all := violationsOf(judge(ops))
			if len(all) == 0 {
				continue
			}
			failing++
			lines := citedLines(all[0])
			where := fmt.Sprintf("%s, seed %d, line %d: %v %s%s", w.name, seed, corrupted.Line, lines, all[0].Reason, listing(ops))
			assert.True(t, slices.ContainsFunc(all, func(v check.Violation) bool { return slices.Contains(citedLines(v), corrupted.Line) }), "not cited: %s", where)
			if blamed := lines[len(lines)-1]; clients == 1 {
				fails := func(n int) bool {
					return n > 0 && judge(ops[:n]).Total.Verdict == verdict.Fail
				}
				assert.False(t, fails(blamed-1), "too late: %s", where)
				assert.True(t, blamed == corrupted.Line || fails(blamed), "too early: %s", where)
			}
		}
	}
	t.Logf("%d histories failed", failing)
	require.Greater(t, failing, 2*int(seedCount())*len(worlds))
}

func TestBlameOfAReplyThatDependsOnAStoredMessage(t *testing.T) {
	const (
		first = "append payloads=a dedup_id=x position=1\nappend payloads=b position=2\n"
		retry = "\nkill process=nemesis\nappend payloads=c dedup_id=x position=3\n"
		reads = "poll strategy=first max=1 records=1=a\npoll strategy=first max=1 records=1=a"
	)
	for script, want := range map[string]string{
		first + "erase-message at=2" + retry + reads:                                   "retry executed twice in line 6",
		first + "erase-message at=2" + retry:                                           "retry executed twice in line 6",
		first + "purge keep=2" + retry + reads:                                         "retry executed twice in line 6",
		first + "purge outcome=info" + retry + reads:                                   "retry executed twice in line 7",
		first + "purge keep=1" + retry:                                                 "",
		first + "erase-message at=2" + retry + "poll strategy=first max=1 records=3=c": "lost append in line 7",
		first + "poll strategy=offset at=2 max=1\n" + reads:                            "lost append in line 4",
		first + "purge\n" + reads:                                                      "purged message returned in line 5",
	} {
		got := ""
		for _, v := range violationsOf(reportOf(t, find(t, "nats"), loadScript(t, script))) {
			got += fmt.Sprintf("%s in line %d", v.Class, v.Shown[len(v.Shown)-1].Line)
		}
		assert.Equal(t, want, got, script)
	}
}

func TestLookUpByTimeProvesNoRemoval(t *testing.T) {
	const (
		stored = "append payloads=a position=1 timestamp=100\nappend payloads=b position=2 timestamp=200\npoll strategy=offset at=1 max=2 records=1=a;2=b\n"
		read   = "poll strategy=first max=1 records=1=a"
	)
	for _, name := range []string{"kafka", "nats"} {
		reason := func(script string) string {
			return reportOf(t, find(t, name, "retention"), loadScript(t, stored+script)).Total.Reason
		}
		for _, missed := range []string{"list-offsets which=timestamp at_time=100 found=false\n", "poll strategy=timestamp at_time=100 max=1 records=2=b\n"} {
			for _, shown := range []string{read, "list-offsets which=earliest position=1"} {
				assert.Contains(t, reason(missed+shown), "wrong look-up by time: two replies contradict each other", "%s: %s", name, missed+shown)
			}
			assert.Contains(t, reason(missed+"poll strategy=first max=1\n"+read), "purged message returned", "%s: %s", name, missed)
		}
	}
}

func TestOneReadProvesNoRemoval(t *testing.T) {
	for read, want := range map[string]string{
		"last":  `read began at the wrong message: two replies contradict each other: "poll last max 1" missed`,
		"first": `that rests on the reply to "poll first max 1", which may be the wrong one`,
	} {
		script := "append payloads=a position=1\npoll max=1 strategy=" + read + "\npoll strategy=offset at=1 max=1 records=1=a"
		assert.Contains(t, reportOf(t, find(t, "nats", "retention"), loadScript(t, script)).Total.Reason, want)
	}
}

func TestFailingRequestsCiteTheRemovalBeforeThem(t *testing.T) {
	c := find(t, "iggy")
	h, err := Load(foreign.Auto, "testdata/cases/iggy/stores-fail-after-purge.csv")
	require.NoError(t, err)
	require.Equal(t, []int{4, 5, 10, 11, 12, 13, 14}, citedLines(violationsOf(reportOf(t, c, h))[0]))
}

func TestUndonePurgeOfALongStreamHasAClass(t *testing.T) {
	suite.Integration(t)
	var appends, reads strings.Builder
	for n := 1; n <= 1027; n++ {
		fmt.Fprintf(&appends, "append payloads=m%d position=%[1]d\n", n)
		if n > 3 {
			fmt.Fprintf(&reads, "poll strategy=offset at=%d max=1 records=%[1]d=m%[1]d\n", n)
		}
	}
	script := appends.String() + "purge keep=1024\nlist-offsets which=earliest position=4\n" + reads.String() + "list-offsets which=earliest position=1"
	assert.Contains(t, reportOf(t, find(t, "nats"), loadScript(t, script)).Total.Reason, "start moved back")
}
