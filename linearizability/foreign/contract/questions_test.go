package contract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
)

// declared returns a contract with only what d states, as a user gets it.
func declared(t *testing.T, d history.Declaration) Contract {
	c, err := Declared(&d)
	require.NoError(t, err)
	return c
}

// summary returns the verdict of a report and its reason, after checking that no partition claims more.
func summary(t *testing.T, r *Report) string {
	for _, p := range r.Resolved().Partitions {
		assert.Equal(t, r.Total.Verdict, p.Verdict)
		assert.Equal(t, p.Verdict == verdict.Pass, p.Evidence != nil)
		assert.Equal(t, p.Verdict == verdict.Fail, p.Violations != nil)
	}
	return r.Total.Verdict.String() + ": " + r.Total.Reason
}

const threeRead = "append payloads=a;b;c position=0\npoll strategy=first records=0=a;1=b;2=c\n"

func TestVerdictHoldsUnderBothConventionsOfCommits(t *testing.T) {
	const commit = "store-bookmark key=g at=1\n"
	for _, test := range []struct{ semantics, commits, script, want, other string }{
		{"kafka", "", commit + "poll key=g records=1=b", "^undecided: the history fails if .* last offset read .*, and passes if .*--commits", "pass"},
		{"kafka", "", commit + "poll key=g records=2=c", `^undecided: the history passes if .*, and fails if .* next offset to read \(line 5: fresh message skipped\)`, "fail"},
		{"continue", "", commit + "poll key=g records=2=c", "^undecided", "fail"},
		{"kafka", "", commit + "poll key=g records=0=a", "^fail", ""},
		{"kafka", "", commit + "get-bookmark key=g position=1", "^pass", ""},
		{"kafka", "", "OffsetCommit key=g at=1\npoll key=g records=2=c", "^fail", ""},
		{"kafka", LastRead, commit + "poll key=g records=2=c", "^pass", ""},
		{"kafka", NextOffset, commit + "poll key=g records=2=c", "^fail", ""},
		{"iggy", "", commit + "poll key=g records=2=c", "^pass", ""},
		// The consumer is right under one convention, so the report blames only the reply that is wrong under both.
		{"kafka", "", commit + "poll key=g records=1=b\nlist-offsets which=latest position=2", "^fail: partition 0: latest regressed", ""},
	} {
		c, h := declared(t, history.Declaration{Semantics: test.semantics, Commits: test.commits}), loadScript(t, threeRead+test.script)
		report, got := reportOf(t, c, h), ""
		assert.Regexp(t, test.want, summary(t, report), "%+v", test)
		if other, differs := c.WithNextOffsetCommits(t.Context(), h, report); differs {
			got = other.String()
		}
		assert.Equal(t, test.other, got, "%+v", test)
	}
}

func TestCertificateDoesNotChooseAReading(t *testing.T) {
	h := loadScript(t, threeRead+"store-bookmark key=g at=1\npoll key=g records=2=c")
	stated, open := declared(t, history.Declaration{Semantics: "kafka", Commits: LastRead}), declared(t, history.Declaration{Semantics: "kafka"})
	var certificate bytes.Buffer
	require.NoError(t, stated.WriteCertificate(&certificate, h, reportOf(t, stated, h).Partitions))
	for c, want := range map[*Contract]verdict.Verdict{&stated: verdict.Pass, &open: verdict.Undecided} {
		r, _, err := c.VerifyCertificate(t.Context(), h, bytes.NewReader(certificate.Bytes()))
		require.NoError(t, err)
		assert.Equal(t, want, r.Verdict, r.Reason)
	}
}

func TestIggyPurgeDelayIsBounded(t *testing.T) {
	// The log is lost at the given time, which only the first purge explains.
	lostAt := func(prefix, time string) string {
		return strings.NewReplacer("#", prefix, "@", time).Replace("purge call=#001 return=#002\nappend payloads=a position=0 call=#003 return=#004\n" +
			"poll strategy=first max=9 records=0=a call=#@0 return=#@1\npoll strategy=first max=9 call=#@2 return=#@3")
	}
	for _, test := range []struct{ script, unit, delay, want string }{
		{lostAt("1", "01"), "", "", "^pass"},
		{lostAt("1", "90"), "", "", "^undecided: .* at most 30s and the unit of the times is s .*--time-unit"},
		{lostAt("1", "90"), "s", "", `^undecided: the history passes if a purge may take any time, and fails if a purge takes at most 30s \(`},
		{lostAt("1", "90"), "ms", "", "^pass"},
		{lostAt("1798262467", "90"), "", "", "^pass"}, // Unix milliseconds
		{lostAt("1", "90"), "s", "1h", "^pass"},
		{lostAt("1", "90"), "s", "1m", "^fail"},
	} {
		c := declared(t, history.Declaration{Semantics: "iggy", TimeUnit: test.unit, MaxPurgeDelay: test.delay})
		assert.Regexp(t, test.want, summary(t, reportOf(t, c, loadScript(t, test.script))), "%+v", test)
	}
}

func TestNATSConsumersLagUntilSettled(t *testing.T) {
	const appended, polls = "append payloads=a position=1\n", "poll key=c auto_commit=true max=1\npoll key=c auto_commit=true max=1 records=1=a"
	c := declared(t, history.Declaration{Semantics: "nats"})
	assert.Regexp(t, "^pass", summary(t, reportOf(t, c, loadScript(t, appended+polls))))
	assert.Regexp(t, "^fail", summary(t, reportOf(t, c, loadScript(t, appended+"settled process=nemesis\n"+polls))))
}

func TestVerdictHoldsUnderEveryContractThatFits(t *testing.T) {
	c := declared(t, history.Declaration{Semantics: "restart"})
	c.Assumed = true
	for script, want := range map[string]string{
		threeRead: "^pass",
		threeRead + "poll strategy=first records=1=a":                       "^fail",
		threeRead + "purge\nappend payloads=d position=0":                   "^undecided: the history passes under restart, and fails under continue .*--semantics",
		threeRead + "purge\nappend payloads=d position=3":                   "^undecided: the history fails under restart .*, and passes under continue",
		"purge position=i1:g1:0\nappend payloads=d position=i1:g1:0\npurge": "^pass",
	} {
		assert.Regexp(t, want, summary(t, reportOf(t, c, loadScript(t, strings.TrimSpace(script)))), script)
	}
}

func TestFailureHoldsUnderCompaction(t *testing.T) {
	const keyed = "Produce key=k payloads=a position=0\nProduce key=k payloads=b position=1\n"
	c := declared(t, history.Declaration{Semantics: "kafka"})
	superseded, newest := loadScript(t, keyed+"Fetch at=0 records=1=b"), loadScript(t, keyed+"Fetch at=0 max=9 records=0=a")
	assert.Regexp(t, "^undecided: .*passes if it is compacted; .*per_subject=0", summary(t, reportOf(t, c, superseded)))
	assert.Regexp(t, "^fail", summary(t, reportOf(t, c, newest)))
	c.Uncompacted = true
	assert.Regexp(t, "^fail", summary(t, reportOf(t, c, superseded)))
}

func TestFailureHoldsUnderEveryReadingOfATable(t *testing.T) {
	const table = "process,call,return,f,payloads,position,strategy,max,records\np,1,2,append,m1;m12;x,0,,,\nc,3,4,poll,,,first,9,0=m1;1=m12;2=x\nc,5,6,poll,,,first,9,"
	const numbers = "process,call,return,f,payloads,position\np,1,2,append,a,10\np,3,4,append,b,1"
	const commas = "process,call,return,f,payloads,position\np,1,2,append,\"a,b\",0\np,3,4,append,c,"
	for text, want := range map[string]string{
		table + "0=m1;1=m12;2=x": "^pass",
		table + "0=m1;1=m12":     "^undecided: .*cut off; end the file with a newline",
		table + "0=m1;1=m1":      "^undecided",
		table + "0=m1;1":         "^undecided",
		table:                    "^undecided",
		table + "0=m1;1=m12\n":   "^fail",
		table + `"0=m1;1=m12"`:   "^fail",
		table + "0=m1;2=x":       "^fail",
		numbers:                  "^undecided",
		numbers + "\n":           "^fail",
		commas + "1\n":           "^pass",
		commas + "2\n":           "^undecided: .*passes if it is a list; separate",
		commas + "3\n":           "^fail",
	} {
		assert.Regexp(t, want, summary(t, reportOf(t, declared(t, history.Declaration{Semantics: "continue"}), loadText(t, text))), text)
	}
}

func TestCompactionIsAskedWithoutKafkasNames(t *testing.T) {
	const values = "append subject=k payloads=a position=1\nappend subject=k payloads=b position=2"
	const read = "\npoll strategy=offset at=1 records=2=b"
	for _, name := range []string{"kafka", "continue", "pulsar"} {
		c := declared(t, history.Declaration{Semantics: name})
		assert.Regexp(t, "^undecided: .*passes if it is compacted", summary(t, reportOf(t, c, loadScript(t, values+" tombstone=true"+read))), name)
	}
	assert.Regexp(t, "^undecided", summary(t, reportOf(t, declared(t, history.Declaration{Semantics: "kafka"}), loadScript(t, values+read))))
}

func TestFetchStopsAtTheEndOfASegment(t *testing.T) {
	const short = "Produce payloads=a position=0\nProduce payloads=b position=1\nProduce payloads=c position=2\nFetch at=0 max=9 records=0=a\n"
	for rest, want := range map[string]string{
		"Fetch at=1 max=9 records=1=b;2=c":                           "^pass",
		"Fetch at=1 max=9 records=1=b\nFetch at=2 max=9 records=2=c": "^pass",
		"Fetch at=0 max=9 records=0=a;1=b;2=c":                       "^pass",
		"Fetch at=1 max=9 records=2=c":                               "^fail",
		"Fetch at=2 max=9 records=2=c":                               "^fail",
		"Fetch at=1 max=9 records=1=b":                               "^fail",
		"Fetch at=1 max=9\nFetch at=1 max=9 records=1=b;2=c":         "^fail",
	} {
		assert.Regexp(t, want, summary(t, reportOf(t, declared(t, history.Declaration{Semantics: "kafka"}), loadScript(t, short+rest))), rest)
	}
}

func TestPulsarsTombstones(t *testing.T) {
	const value, tombstone = "append subject=k payloads=a position=1:0\n", "append subject=k payloads=x position=1:1 tombstone=true\nappend subject=j payloads=b position=1:2\n"
	const got = "poll key=c max=9 records=1:0=a\n"
	c := declared(t, history.Declaration{Semantics: "pulsar", Limits: history.Limits{PerSubject: 1}})
	for script, want := range map[string]string{
		value + got + tombstone + "poll key=c max=9 records=1:1=x;1:2=b":    "^pass",
		value + got + tombstone + "poll key=d max=9 records=1:2=b":          "^pass",
		value + tombstone + "poll strategy=first max=9 records=1:2=b":       "^pass",
		value + got + tombstone + "poll key=c max=9 records=1:2=b":          "^fail: .*deleted key",
		value + tombstone + "poll strategy=first max=9 records=1:0=a;1:2=b": "^fail: .*deleted key",
		value + tombstone + "poll key=d max=9 records=1:2=b\n" + got:        "^fail",
	} {
		assert.Regexp(t, want, summary(t, reportOf(t, c, loadScript(t, script))), script)
	}
}

// A field that changes what a read may return is read or refused under any name that suggests it.
func TestNoVerdictRestsOnAnIgnoredField(t *testing.T) {
	const aborted = "Produce payloads=a position=0 transactional_id=t\nEndTxn transactional_id=t committed=false\nProduce payloads=b position=2\n"
	const dirty = aborted + "Fetch at=0 records=0=a;2=b isolation_level=read_committed"
	const deleted = "Produce key=k payloads=x position=0 tombstone=true\nProduce key=j payloads=b position=1\nFetch at=0 records=1=b"
	const retried = "append payloads=a position=0 dedup_id=d\nappend payloads=b position=1 dedup_id=d"
	c := declared(t, history.Declaration{Semantics: "kafka", Limits: history.Limits{PerSubject: 1}})
	for _, test := range []struct{ script, field, read, refused, want string }{
		{dirty, "isolation_level", "isolation Isolation", "isolation.level fetch_isolation read_committed mode", "^fail"},
		{dirty, "transactional_id", "txn txn_id tx_id", "tx transaction", "^fail"},
		{deleted, "tombstone", "is_tombstone", "null_value tombstone_flag", "^pass"},
		{retried, "dedup_id", "idempotency_key Nats-Msg-Id", "", "^fail"},
	} {
		for name := range strings.FieldsSeq(test.read) {
			assert.Regexp(t, test.want, summary(t, reportOf(t, c, loadScript(t, strings.ReplaceAll(test.script, test.field, name)))), name)
		}
		for name := range strings.FieldsSeq(test.refused) {
			_, err := LoadStream("h", strings.NewReader(sequentialTable(strings.ReplaceAll(test.script, test.field, name))))
			assert.ErrorContains(t, err, test.field, name)
		}
	}
	const poll = `{"process":0,"type":"invoke","f":"poll","value":{"strategy":"first"%s}%s,"time":1}`
	assert.True(t, loadText(t, fmt.Sprintf(poll, `,"isolation":"read_committed"`, "")).Foreign[0].Ask.ReadCommitted)
	for _, line := range []string{fmt.Sprintf(poll, `,"mode":"READ_COMMITTED"`, ""), fmt.Sprintf(poll, "", `,"isolation":"read_committed"`)} {
		_, err := LoadStream("h", strings.NewReader(line))
		assert.ErrorContains(t, err, "isolation_level", line)
	}
}
