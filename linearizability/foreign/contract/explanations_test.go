package contract

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
)

func loadCase(t *testing.T, name string) *History {
	h, err := Load(foreign.Auto, "testdata/cases/"+name)
	require.NoError(t, err)
	return h
}

// loadScript reads a history in the notation of sequentialTable.
func loadScript(t *testing.T, script string) *History {
	h, err := LoadStream("script", strings.NewReader(sequentialTable(strings.TrimSpace(script))))
	require.NoError(t, err)
	return h
}

func reportOf(t *testing.T, c Contract, h *History) *Report {
	report, err := c.Judge(t.Context(), h, Options{})
	require.NoError(t, err)
	return report
}

func violationsOf(report *Report) (all []check.Violation) {
	for _, r := range report.Partitions {
		all = append(all, r.Violations...)
	}
	return all
}

func citedLines(v check.Violation) (lines []int) {
	for _, s := range v.Shown {
		lines = append(lines, s.Line)
	}
	return lines
}

func TestExplanationsHoldForTheWholeHistory(t *testing.T) {
	for _, c := range []struct {
		file            string
		contract        Contract
		reason, promise string
		lines           []int
	}{
		{
			"verdicts/count-off-by-one.csv", find(t, "redis"),
			"wrong purge count: the purge reports 2 removed messages, but it selects 1",
			"a purge reports the number of messages that it removed", []int{3, 4, 5, 6, 7, 8},
		}, {
			"verdicts/earlier-purge-removed-it.csv", find(t, "nats"),
			"purged message returned: m1 was read after it had been removed",
			"a message that a purge or a deletion removed is never read again", []int{2, 3, 4, 5, 7},
		}, {
			"verdicts/loss-under-retention.jsonl.zst", find(t, "continue", "retention"),
			"lost append: m70 at offset 69 is missing, but no request removed it",
			"an acknowledged message stays readable until a request removes it, or retention removes it with all older ones", []int{345, 361, 377},
		}, {
			"reports/q11-commit-outlives-topic-wrong.csv", find(t, "kafka"),
			"bookmark of an older generation used: the reply shows a bookmark of 2 for g, which has no bookmark",
			"a topic that is deleted and created again has no bookmarks", []int{6, 8},
		},
	} {
		all := violationsOf(reportOf(t, c.contract, loadCase(t, c.file)))
		require.Len(t, all, 1, c.file)
		require.Equal(t, []any{c.reason, c.promise, c.lines}, []any{all[0].Reason, all[0].Promise, citedLines(all[0])}, c.file)
	}
	require.Equal(t, verdict.Pass, reportOf(t, find(t, "kafka"), loadCase(t, "reports/q11-commit-outlives-topic-right.csv")).Total.Verdict)
}

// The second poll lacks b in any order. That a is gone follows only if the first poll came first.
func TestExplanationDoesNotDependOnTheOrderOfReads(t *testing.T) {
	all := violationsOf(reportOf(t, find(t, "continue", "retention"), loadScript(t, `
append payloads=a;b position=0
poll strategy=last max=8 return=40
poll strategy=last max=7 records=0=a return=41`)))
	require.Equal(t, "lost append: b at offset 1 is missing, but no request removed it", all[0].Reason)
}

// Whether a consumer also gets a purged message may depend on timing, and must not change the report.
func TestExplanationPrefersAReadOfTheStream(t *testing.T) {
	const (
		read    = "poll strategy=first max=1 records=1=a\n"
		purged  = "append payloads=a position=1\n" + read + "purge count=1\nsettled process=nemesis\n"
		consume = "poll strategy=next key=c max=1 records=1=a\n"
	)
	for script, want := range map[string]int{purged + read + consume: 6, purged + consume + read: 7, purged + consume: 6} {
		lines := citedLines(violationsOf(reportOf(t, find(t, "nats"), loadScript(t, script)))[0])
		require.Equal(t, want, lines[len(lines)-1], script)
	}
}

func TestEvidenceDoesNotDependOnTheChecker(t *testing.T) {
	c, h := find(t, "restart"), loadCase(t, "verdicts/checkers-disagree.jsonl.zst")
	for _, checker := range check.Checkers {
		report, err := c.Judge(t.Context(), h, Options{Checker: checker})
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, report.Total.Verdict, checker)
		require.Equal(t, []int{14, 17}, []int{report.Evidence.PurgesSeen, report.Evidence.Purges}, checker)
	}
}

// A settled broker may return fewer messages than it has, but not none.
func TestSettlingDemandsProgress(t *testing.T) {
	const note = "the history says that the broker had caught up"
	for _, name := range Names() {
		c, start := find(t, name, "short-polls"), "append payloads=a\nappend payloads=b\nsettled process=nemesis\n"
		first, empty := "poll key=c auto_commit=true max=9 records=a\n", "poll key=c auto_commit=true max=9\n"
		rest := strings.Replace(first, "records=a", "records=b", 1)
		require.Equal(t, verdict.Pass, reportOf(t, c, loadScript(t, start+first+rest+empty)).Total.Verdict, name)
		for _, stuck := range []string{empty, first + empty} {
			total := reportOf(t, c, loadScript(t, start+stuck)).Total
			require.Equal(t, verdict.Fail, total.Verdict, name)
			require.Contains(t, total.Reason, note, name)
		}
		skipped := violationsOf(reportOf(t, c, loadScript(t, start+rest)))
		require.NotEmpty(t, skipped, name)
		require.False(t, slices.ContainsFunc(skipped, func(v check.Violation) bool { return strings.Contains(v.Reason, note) }), name)
	}
}

func TestAcceptingAllowances(t *testing.T) {
	for script, want := range map[string][]string{
		"append payloads=a;b position=0\npoll strategy=first max=9 records=0=a":                        {"short-polls", "stale-reads"},
		"append payloads=a;b position=0\npoll strategy=first max=9 records=1=b":                        {"retention"},
		"append payloads=a position=0\nappend payloads=b position=2\npoll max=9 key=c records=0=a;2=b": {"holes"},
		"append payloads=a;b position=0\npoll strategy=first max=9 records=0=b;1=a":                    nil,
		// Both allowances would make the history linearizable, but nothing would be checked.
		"append payloads=a;b position=0\npoll key=c max=9": nil,
	} {
		c, h := find(t, "kafka"), loadScript(t, script)
		report := reportOf(t, c, h)
		require.Equal(t, verdict.Fail, report.Total.Verdict, script)
		require.Equal(t, want, c.AcceptingAllowances(t.Context(), h, report), script)
	}
}

// Iggy refuses a valid offset between a purge's commit and its effect. A search applies the pending
// purge to explain that, and fails only at a later, correct reply.
func TestRefusalDuringAPurgeIsBlamed(t *testing.T) {
	suite.Integration(t)
	for file, want := range map[string][]int{
		"iggy-8-clients":       {727, 833, 853, 859, 867, 849},
		"iggy-8-clients-kill":  {1759, 1771, 1783, 1787, 1793, 1779},
		"iggy-8-clients-power": {855, 863, 865, 877, 881, 887, 873},
	} {
		if !suite.Exhaustive() && file != "iggy-8-clients-kill" {
			continue
		}
		all := violationsOf(reportOf(t, find(t, "iggy"), loadCase(t, "iggy/"+file+".jsonl.zst")))
		require.Len(t, all, 1, file)
		require.Regexp(t, `^valid request refused: the reply is invalid-offset, but .*; if a purge had emptied the log by then, the later reply to`, all[0].Reason)
		require.Equal(t, want, citedLines(all[0]), file)
	}
}

func TestNegativeOffsetsAreNamedAsTheCause(t *testing.T) {
	for request, want := range map[string]string{
		"delete-records at=-2 position=0":  "the deletion up to -2 succeeded, but the only valid negative cutoff is -1",
		"store-bookmark key=c at=-2":       "bookmark -2 was stored, but no offset is negative",
		"poll strategy=offset at=-2 max=1": "the poll at offset -2 succeeded, but no offset is negative",
	} {
		all := violationsOf(reportOf(t, find(t, "continue"), loadScript(t, "append payloads=a position=0\n"+request)))
		require.Equal(t, "invalid request accepted: "+want, all[0].Reason)
	}
}

func TestLossBeforeAReusedPositionIsReported(t *testing.T) {
	for _, name := range []string{"continue", "kafka", "nats", "pulsar", "redis"} {
		all := violationsOf(reportOf(t, find(t, name), loadCase(t, "verdicts/loss-before-reuse.csv")))
		require.Len(t, all, 2, name)
		require.Equal(t, []string{"lost append", "position reused"}, []string{string(all[0].Class), string(all[1].Class)}, name)
	}
}

func TestViolatedGuaranteeIsNotListedAsUnchecked(t *testing.T) {
	for script, promise := range map[string]string{
		"append payloads=a position=1\npoll strategy=first max=9":    "order and loss",
		"append payloads=a position=2\nappend payloads=b position=1": "order and loss",
	} {
		report := reportOf(t, find(t, "nats"), loadScript(t, script))
		require.Equal(t, verdict.Fail, report.Total.Verdict, script)
		require.False(t, slices.ContainsFunc(report.NotJudged, func(n NotJudged) bool { return n.Promise == promise }), script)
	}
}

func TestLookUpByTimeInAStream(t *testing.T) {
	const stored = "append payloads=a subject=x position=1 timestamp=100\nappend payloads=b;c subject=y position=2 timestamp=200\n"
	for lookUp, wrong := range map[string]bool{
		"poll strategy=timestamp at_time=100 max=1 records=1=a":                   false,
		"poll strategy=timestamp at_time=100 max=1 records=2=b":                   true,
		"poll strategy=timestamp at_time=100 max=1 subject=y records=2=b":         false,
		"poll strategy=timestamp at_time=101 max=1 records=1=a":                   true,
		"poll strategy=timestamp at_time=200 max=1":                               true,
		"poll strategy=timestamp at_time=201 max=1":                               false,
		"poll strategy=timestamp at_time=201 max=1 records=3=c":                   false,
		"purge at=2 count=1\npoll strategy=timestamp at_time=9 max=1 records=2=b": false,
		"list-offsets which=timestamp at_time=101 position=2":                     false,
		"list-offsets which=timestamp at_time=100 position=2":                     true,
		"list-offsets which=timestamp at_time=101 position=1":                     true,
		"list-offsets which=timestamp at_time=200 found=false":                    true,
		"list-offsets which=timestamp at_time=201 found=false":                    false,
		// The timestamps fall, so a binary search may find any message.
		"append payloads=d position=4 timestamp=50\nlist-offsets which=timestamp at_time=100 position=2": false,
	} {
		all := violationsOf(reportOf(t, find(t, "nats"), loadScript(t, stored+lookUp)))
		require.Equal(t, wrong, len(all) > 0, lookUp)
		if wrong {
			require.Equal(t, "wrong look-up by time", string(all[0].Class), lookUp)
		}
	}
}

func TestEmptyPollAfterALossBlamesNoBookmark(t *testing.T) {
	const purged = `append {"payloads":["m1"]} {"position":0}
store-bookmark {"key":"k","at":0} {}
purge {} {}
append {"payloads":["m2"]} {"position":0}
poll {"strategy":"first","max":9} {"records":["m2"]}
`
	const lost, skipped = `poll {"strategy":"first","max":9} {"records":[]}` + "\n", `poll {"key":"k","max":9} {"records":[]}`
	c, err := Find("restart")
	require.NoError(t, err)
	for steps, want := range map[string]string{purged + lost + skipped: "lost append", purged + skipped: "bookmark of an older generation used"} {
		r, err := c.Judge(t.Context(), sequentialHistory(t, steps), Options{})
		require.NoError(t, err)
		require.Len(t, r.Partitions[0].Violations, 1)
		require.Contains(t, r.Partitions[0].Reason, want)
	}
}

func TestStartWithinAnUnansweredPurge(t *testing.T) {
	c, err := Find("nats")
	require.NoError(t, err)
	for first, want := range map[string]string{"a": "partial purge", "b": "lost append"} {
		r, err := c.Judge(t.Context(), sequentialHistory(t, `append {"payloads":["m1"],"subject":"`+first+`"} {"position":1}
append {"payloads":["m2"],"subject":"a"} {"position":2}
purge {"subject":"a"} ?
list-offsets {} {"position":2}`), Options{})
		require.NoError(t, err)
		require.EqualValues(t, want, r.Partitions[0].Violations[0].Class)
	}
}

func TestExplanationsClaimOnlyWhatTheHistoryShows(t *testing.T) {
	const (
		subjects = "append payloads=a subject=x position=1\nappend payloads=b subject=x position=2\nappend payloads=c subject=y position=3\n"
		entries  = "append payloads=a position=9-0\nappend payloads=b position=10-0\n"
		missed   = "poll strategy=offset at=10-0 max=3\npoll strategy=first max=2 records=9-0=a;10-0=b"
		emptied  = "append payloads=a position=1\npoll key=c max=1\n"
	)
	for _, c := range []struct {
		history  *History
		contract Contract
		reason   string
	}{
		{
			loadCase(t, "verdicts/start-after-keep.jsonl.zst"), find(t, "nats", "redelivery", "lagging-consumers"),
			"stale start: the reply shows the start at 3, but a purge had to remove that message; this also rests on 16 appends that are not shown",
		},
		{loadCase(t, "verdicts/stuck-consumer.csv"), find(t, "nats", "lagging-consumers", "short-polls"), "consumer stuck: worker did not get job2 at 2"},
		{loadScript(t, emptied), find(t, "nats"), "consumer stuck: c did not get a at 1"},
		{loadScript(t, emptied+"append payloads=b position=2\npoll key=c max=1 records=2=b"), find(t, "nats"), "fresh message skipped: c did not get a at 1"},
		{loadScript(t, "append payloads=a position=0\npoll key=c max=1"), find(t, "continue"), "consumer stuck: c has no bookmark, and its poll did not return a"},
		{loadCase(t, "verdicts/trim-spares-one.csv"), find(t, "redis"), "message not purged: y was read although the purge had to remove it; the purge counted only 1"},
		{loadScript(t, subjects+"purge at=3 count=2\npoll strategy=first max=1 records=2=b"), find(t, "nats"), "purged message returned: b was read after it had been removed"},
		{loadScript(t, subjects+"delete-message at=3\nsettled process=nemesis\ncount subject=y count=1"), find(t, "nats"), "wrong counter: the count is 1, but the subject y holds 0"},
		{
			loadScript(t, subjects+"poll strategy=last key=new subject=x max=1 records=1=a"), find(t, "nats"),
			"read began at the wrong message: the poll for the newest messages began at a, and left out the newer message b",
		},
		{
			loadScript(t, "append payloads=a position=0\nappend payloads=b position=1\npoll strategy=last max=2 records=b\npoll strategy=first max=1 records=a"),
			find(t, "continue"), "the poll for the newest messages began at b, as if a had been removed",
		},
		{
			loadScript(t, subjects+"purge at=5 count=3\nappend payloads=d position=5\nlist-offsets which=earliest position=4\npoll strategy=first max=1 records=5=d"),
			find(t, "nats"), "shows that no message is stored at 4",
		},
		{loadScript(t, entries+missed), find(t, "redis"), "b at 10-0 is missing"},
		{loadScript(t, entries+"purge return=\n"+missed), find(t, "redis"), `if the unanswered "purge" had not taken effect`},
		{loadScript(t, subjects+"poll strategy=offset key=new at=2 max=1 records=1=a"), find(t, "nats"), "read began at the wrong message: the poll from 2 began at a at 1"},
		{loadScript(t, subjects+"poll strategy=last subject=x max=1 records=1=a"), find(t, "nats"), "lost append: b at 2 is missing"},
	} {
		all := violationsOf(reportOf(t, c.contract, c.history))
		require.NotEmpty(t, all, c.reason)
		require.Contains(t, all[len(all)-1].Reason, c.reason)
		require.LessOrEqual(t, len(all[len(all)-1].Shown), 16)
	}
}

func TestWrongCounterSuggestsNoAllowance(t *testing.T) {
	c, h := find(t, "redis"), loadCase(t, "verdicts/wrong-lag.csv")
	require.Empty(t, c.AcceptingAllowances(t.Context(), h, reportOf(t, c, h)))
	require.Equal(t, verdict.Fail, reportOf(t, find(t, "redis", "redelivery"), h).Total.Verdict)
}

// The ack is older than all the operations that the verifier would add to an explanation.
func TestRedeliveryCitesADistantAck(t *testing.T) {
	const reads = 600
	h := loadScript(t, `append payloads=a position=1
append payloads=b position=2
poll key=k max=2 records=1=a;2=b
settle key=k payloads=a
`+strings.Repeat("list-offsets which=latest position=3\n", reads)+"poll key=k max=2 records=2=b;1=a")
	violations := violationsOf(reportOf(t, find(t, "nats"), h))
	require.Len(t, violations, 1)
	require.Contains(t, violations[0].Reason, "k got a, which it had already acknowledged")
	require.Equal(t, []int{2, 4, 5, 6 + reads}, citedLines(violations[0]))
}
