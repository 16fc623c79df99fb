package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
)

// outageSteps are the words of the scripts in TestAvailability.
var outageSteps = map[string]string{
	"calm":     "fault-free process=nemesis",
	"settled":  "settled process=nemesis",
	"unsettle": "unsettled process=nemesis",
	"kill":     "kill process=nemesis",
	"append":   "append payloads=?",
	"append!":  "append payloads=? outcome=fail error_reply=broken",
	"append?":  "append payloads=? outcome=info process=writer",
	"timeout":  "append payloads=? outcome=info",
	"sibling":  "append payloads=? partition=2",
	"renewed":  "append payloads=? partition=1",
	"invalid":  "append payloads=? code=bad-request",
	"pending":  "append payloads=? outcome=info return=",
	"session":  "append payloads=? session=7",
	"session!": "append payloads=? session=7 outcome=fail error_reply=broken",
	"mine":     "append payloads=? process=writer",
	"mine!":    "append payloads=? process=writer outcome=fail error_reply=broken",
	"mine...":  "append payloads=? process=writer outcome=info return=",
	"fenced!":  "append payloads=? process=zombie code=PRODUCER_FENCED",
	"leader!":  "append payloads=? outcome=info error_reply=NOT_LEADER_OR_FOLLOWER",
	"purge...": "purge outcome=info return=",
	"poll...":  "poll strategy=first max=1 outcome=info return=",
	"purge":    "purge",
	"purge!":   "purge outcome=info error_reply=broken",
	"purge-":   "purge outcome=fail",
	"keep!":    "purge keep=1 outcome=info error_reply=broken",
	"refused":  "purge code=bad-request",
	"read":     "list-offsets which=latest position=",
	"pull!":    "poll key=c max=1 outcome=fail error_reply=broken",
	"poll":     "poll strategy=first max=1 records=1=first",
	"purge?":   "purge outcome=info",
	"delete":   "delete-consumer key=c",
	"recreate": "recreate-topic partition=1",
}

func outageHistory(t *testing.T, script string) *History {
	lines := []string{"append payloads=first position=1", "poll strategy=first max=1 records=1=first"}
	for n, word := range strings.Fields(script) {
		require.Contains(t, outageSteps, word)
		lines = append(lines, strings.Replace(outageSteps[word], "?", "m"+strings.Repeat("m", n), 1))
	}
	return loadScript(t, strings.Join(lines, "\n"))
}

func TestAvailability(t *testing.T) {
	const fail, undecided, pass = verdict.Fail, verdict.Undecided, verdict.Pass
	for _, c := range []struct {
		why, script string
		want        verdict.Verdict
	}{
		{"appends fail for good", "calm append! read append! read append!", fail},
		{"appends are called invalid", "calm invalid read invalid read invalid", fail},
		{"after settling", "kill settled append! unsettle read append! read append!", fail},
		{"purges fail for a while", "calm purge purge! append purge! append purge! purge", fail},
		{"one kind of purge fails", "calm purge keep! append purge keep! append keep!", fail},
		{"a consumer is never served again", "calm pull! read pull! read pull!", fail},
		{"no purge ever works", "calm purge! append purge! append purge!", fail},
		{"other requests work afterwards", "calm purge! purge! purge! append", fail},
		{"one session is refused while others are served", "calm session session! append session! append session! append", fail},
		{"one process is refused while others are served", "calm mine! append mine! append mine! append", fail},
		{"one session is refused, and then another is served", "calm session session! session! session! append", fail},
		{"another partition is served", "calm append! append! append! sibling", fail},

		{"only the topic's next creation is served", "calm recreate append! append! append! renewed", undecided},
		{"timeouts of three processes", "calm timeout timeout timeout", undecided},
		{"timeouts", "calm append? read append? read append?", undecided},
		{"failures without a reply", "calm purge purge- append purge- append purge-", undecided},
		{"failures outlast a fault", "kill append? settled append? append?", undecided},
		{"nothing is served", "calm append! append! append!", undecided},
		{"timeouts, then other requests", "calm append? append? append? read", undecided},
		{"a request that never succeeded is called invalid", "calm refused read refused read refused", undecided},
		{"requests never return", "calm pending pending pending", undecided},
		{"one request never returns, and others are served", "calm pending append read", undecided},
		{"a purge never returns", "kill calm purge... append poll", undecided},
		{"a poll never returns", "calm poll... poll", undecided},
		{"no event says when faults were active", "append! read append! read append!", undecided},
		{"only faults are recorded", "kill append! append! append!", undecided},
		{"nothing is served after the last fault", "kill append! purge! purge- calm", undecided},
		{"the only poll for a message is refused", "append pull!", undecided},
		{"another error", "calm append leader! read leader! read leader!", undecided},
		{"only a fenced producer is left", "calm fenced! fenced! fenced!", undecided},
		{"one process times out", "calm append? append append? append append? append", undecided},
		{"the only settled poll is refused", "append settled pull!", undecided},
		{"only an earlier settled period has a poll", "settled poll append settled pull!", undecided},

		{"a refused poll is followed by another", "append settled pull! poll", pass},
		{"a refused poll follows another", "append settled poll pull!", pass},
		{"a fenced producer", "calm fenced! append fenced! append fenced! append", pass},
		{"the only producer is fenced", "calm fenced! read fenced! read fenced!", pass},
		{"one process stops during an unrecorded fault", "append? append? append? append", pass},
		{"a fault is active", "calm kill append! read append! read append!", pass},
		{"a fault ends the errors", "calm append! read append! read append! kill", pass},
		{"an election", "calm append! read append! read append! append", pass},
		{"an election during purges", "calm purge purge! read purge! read purge! purge", pass},
		{"two errors after a success", "append? append calm append! read append!", pass},
		{"two errors", "calm append! read append!", pass},
		{"errors in different periods", "calm purge purge! append kill settled purge! append kill settled purge!", pass},
		{"successes in between", "calm purge purge! append purge purge! append purge purge!", pass},
		{"a request never returns during a fault", "calm kill pending read", pass},
		{"a fault follows a request that never returns", "calm pending read kill", pass},
		{"a client retries a request that never returned", "calm mine... mine", pass},
		{"a session recovers", "calm session! append session! append session! session", pass},
		{"a process recovers", "calm append? append? append? append mine", pass},
		{"the consumer is deleted", "calm delete pull! read pull! read pull!", pass},
		{"the topic is deleted", "calm append! read append! read append! recreate", pass},
	} {
		contract, h := find(t, "nats"), outageHistory(t, c.script)
		report := reportOf(t, contract, h)
		require.Equal(t, c.want, report.Total.Verdict, "%s: %s", c.why, report.Total.Reason)
		if c.want != pass {
			require.Equal(t, AvailabilityProperty, report.Total.Property, c.why)
			require.Empty(t, contract.AcceptingAllowances(t.Context(), h, report), c.why)
			require.Empty(t, contract.Acceptors(t.Context(), h), c.why)
		}
	}
}

func TestOutageIsExplained(t *testing.T) {
	v := violationsOf(reportOf(t, find(t, "nats"), outageHistory(t, "calm purge purge! append purge! append purge! purge")))[0]
	require.Equal(t, `valid request keeps failing: with no fault active, 3 requests like "purge" failed in a row, the last one cited with "broken"; `+
		`the broker acknowledged appends in between`, v.Reason)
	require.Equal(t, []int{5, 6, 7, 8, 9, 10}, citedLines(v))
	require.Equal(t, "error: broken", v.Shown[5].Answer)

	v = violationsOf(reportOf(t, find(t, "nats"), loadCase(t, "verdicts/purges-fail-others-work.csv")))[0]
	require.Contains(t, v.Reason, "it never succeeded, although the broker served other requests")
	require.Equal(t, []int{6, 3, 4, 5}, citedLines(v))
	require.Contains(t, reportOf(t, find(t, "nats"), outageHistory(t, "calm append? append? append? read")).Total.Reason,
		"failed or timed out, although the broker still served others")
	require.Contains(t, reportOf(t, find(t, "nats"), outageHistory(t, "calm purge? purge purge? append? append? append?")).Total.Reason,
		`the first request that hung was "purge" (script:7)`)
	require.Contains(t, reportOf(t, find(t, "nats"), outageHistory(t, "append settled pull!")).Total.Reason, `(script:6) was refused with "broken"`)

	require.Contains(t, reportOf(t, find(t, "nats"), outageHistory(t, "append! append! append!")).Total.Reason,
		`the last error was "broken"; record a fault-free event`)
	require.Contains(t, reportOf(t, find(t, "nats"), outageHistory(t, "calm leader! leader! leader! read")).Total.Reason,
		`"NOT_LEADER_OR_FOLLOWER", which a correct broker may give too`)
	for script, want := range map[string]string{
		"append! read":                        `was refused with "broken"`,
		"calm kill purge- purge- purge-":      `the last 3 requests like "purge"`,
		"calm fenced! fenced! fenced! append": `"PRODUCER_FENCED", for which the client is responsible`,
	} {
		report := reportOf(t, find(t, "nats"), outageHistory(t, script))
		require.Equal(t, verdict.Pass, report.Total.Verdict, script)
		require.Contains(t, fmt.Sprint(report.NotJudged), want, script)
	}
}

// The errors of requests that were pending when a fault began may come from that fault.
func TestErrorsAfterAFaultDoNotCount(t *testing.T) {
	h := loadScript(t, `
fault-free process=nemesis
purge
purge outcome=info error_reply=broken return=100
append payloads=a position=1
purge outcome=info error_reply=broken return=101
append payloads=b position=2
purge outcome=info error_reply=broken return=102
kill process=nemesis`)
	require.Equal(t, verdict.Pass, reportOf(t, find(t, "nats"), h).Total.Verdict)
}

func TestWritesRefusedForGood(t *testing.T) {
	c := find(t, "nats")
	c.Limits = history.Limits{PerSubject: 1, Age: "100"}
	for file, want := range map[string]verdict.Verdict{"right": verdict.Pass, "wrong": verdict.Undecided} {
		require.Equal(t, want, reportOf(t, c, loadCase(t, "reports/q08-writes-refused-for-good-"+file+".csv")).Total.Verdict)
	}
}

func TestErrorReplyNeedsAFailure(t *testing.T) {
	for _, text := range []string{
		"process,call,return,f,error_reply\np,1,2,purge,broken\n",
		`{"process":0,"type":"invoke","f":"purge","time":1}` + "\n" + `{"process":0,"type":"ok","f":"purge","value":{"error_reply":"broken"},"time":2}`,
	} {
		_, err := Check(t.Context(), strings.NewReader(text), "nats")
		require.ErrorContains(t, err, "error_reply: allowed only on a request that failed")
	}
}

func TestSuccessAtAnotherOffsetEndsNoFailures(t *testing.T) {
	const stored, other = "Produce payloads=a position=0 / Produce payloads=b position=1 / Fetch at=0 records=0=a;1=b", "Fetch at=1 records=1=b / "
	assertResults(t, find(t, "kafka", "short-polls"), stored, map[string]string{
		"calm / " + thrice("Fetch at=0 code=-1 / "+other):                            "fail: with other arguments",
		"calm / " + thrice("Fetch at=0 code=6 / ") + other:                           "undecided: acknowledged message a",
		"calm / " + thrice("Fetch at=0 / ") + other:                                  "undecided: returned nothing",
		thrice("Fetch at=0 code=6 / ") + other:                                       "undecided: record a fault-free event",
		"calm / " + thrice("Fetch at=0 code=-1 / ") + other + "DeleteTopics":         "undecided: until the topic was deleted",
		"calm / " + thrice("DeleteRecords at=1 code=-1 / ") + "DeleteRecords at=0":   "undecided: delete-records at 1",
		"calm / " + thrice("DeleteRecords at=1 code=7 / DeleteRecords at=0 / "):      "undecided: delete-records at 1",
		"calm / " + thrice("DeleteRecords at=1 code=6 / ") + "DeleteRecords at=2":    "pass",
		"calm / " + thrice("Fetch at=1 code=6 / ") + "Fetch at=0 records=0=a;1=b":    "pass",
		"calm / " + thrice("Fetch at=0 code=-1 / "+other) + "Fetch at=0 records=0=a": "pass",
		"calm / " + thrice("Fetch at=2 / "):                                          "pass",
	})
}
