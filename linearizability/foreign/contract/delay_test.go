package contract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
)

// withPauses loads a script whose times are milliseconds, and in which each line "pause" lasts the given time.
func withPauses(t *testing.T, script string, millis int) *History {
	var rows []string
	now := 0
	for line := range strings.SplitSeq(script, "\n") {
		now += 10
		if line == "pause" {
			now += millis
		} else {
			rows = append(rows, fmt.Sprintf("%s call=%d return=%d", line, now, now+5))
		}
	}
	return loadScript(t, strings.Join(rows, "\n"))
}

const second, hour = 1000, 3_600_000

// Each script needs its allowance for as long as its pause. An append directly before the late reply keeps the log busy.
func TestEveryDelayIsBounded(t *testing.T) {
	const (
		stream = "append payloads=a;b position=1\npoll strategy=first max=9 key=d auto_commit=true records=1=a;2=b\n"
		log    = "append payloads=a;b position=0\npoll strategy=first max=9 records=0=a;1=b\n"
		cut    = log + "delete-records at=1 position=1\npause\nappend payloads=c position=2\n"
		commit = "append payloads=a position=0 transactional_id=t\nend-transaction transactional_id=t committed=true\npause\n"
		fetch  = "poll strategy=offset at=0 max=9 isolation_level=read_committed"
		trim   = stream + "purge keep=1 count=1\npause\nappend payloads=c position=3\n"
	)
	for _, test := range []struct{ contracts, allow, script string }{
		{"nats", "", trim + "poll key=c max=1 records=1=a"},
		{"nats", "", trim + "poll key=new strategy=first max=1 records=1=a"},
		{"nats", "", stream + "pause\npoll key=c max=9 records=1=a\npoll key=c max=9 records=2=b"},
		{"nats", "", stream + "pause\npoll key=c max=9\npoll key=c max=9 records=1=a;2=b"},
		{"nats redis", "stale-reads", trim + "poll strategy=first max=1 records=1=a"},
		{"nats redis", "stale-reads", stream + "pause\npoll strategy=first max=9 records=1=a"},
		{"nats redis", "stale-reads", stream + "pause\npoll strategy=offset at=2 max=1\npoll strategy=offset at=2 max=1 records=2=b"},
		{"continue kafka", "stale-reads", cut + "poll strategy=offset at=0 max=1 records=0=a"},
		{"continue", "stale-reads", cut + "list-offsets which=earliest position=0"},
		{"restart continue iggy", "stale-reads", log + "pause\nlist-offsets which=latest position=1"},
		{"restart continue kafka iggy", "stale-reads", log + "pause\npoll strategy=first max=9 records=0=a"},
		{"restart continue kafka iggy", "stale-reads", log + "pause\npoll strategy=offset at=1 max=9\npoll strategy=offset at=1 max=9 records=1=b"},
		{"continue kafka", "stale-reads", log + "pause\npoll strategy=offset at=1 code=offset-out-of-range\npoll strategy=offset at=1 records=1=b"},
		{"restart", "stale-reads", log + "purge\nappend payloads=c position=0\npause\npoll strategy=first max=1 records=0=a"},
		{"restart", "accepted-purges", log + "purge\npause\npoll strategy=first max=1 records=0=a\nappend payloads=c position=0"},
		{"restart", "accepted-purges", "purge\npause\n" + log + "append payloads=c position=0\npoll strategy=first max=9 records=0=c"},
		{"continue kafka", "", commit + fetch + "\n" + fetch + " records=0=a"},
		{"continue kafka", "undone-cuts", log + "delete-records at=1 outcome=info\nlist-offsets position=1\npause\nlist-offsets position=1\nlist-offsets position=0"},
	} {
		for name := range strings.FieldsSeq(test.contracts) {
			judge := func(delay, script string, pause int) string {
				c := declared(t, history.Declaration{Semantics: name, Allow: strings.Fields(test.allow), TimeUnit: "ms", MaxPurgeDelay: delay})
				return summary(t, reportOf(t, c, withPauses(t, script, pause)))
			}
			where := fmt.Sprintf("%s %s\n%s", name, test.allow, test.script)
			assert.Regexp(t, "^pass", judge("", test.script, 29*second), where)
			assert.Regexp(t, "^undecided: the history passes if .* any time, and fails if .* at most 30s", judge("", test.script, 2*hour), where)
			assert.Regexp(t, "^pass", judge("3h", test.script, 2*hour), where)
			unknownUnit := declared(t, history.Declaration{Semantics: name, Allow: strings.Fields(test.allow)})
			assert.Regexp(t, "^pass", summary(t, reportOf(t, unknownUnit, loadScript(t, strings.Replace(test.script, "pause\n", "", 1)))), where)
			assert.Regexp(t, "^undecided: .*--time-unit", summary(t, reportOf(t, unknownUnit, withPauses(t, test.script, 2*hour))), where)
			if name != "kafka" && name != "iggy" { // their flag is about removals
				assert.Regexp(t, "^fail", judge("1h", test.script, 2*hour), where)
			}
			during := strings.Replace(test.script, "pause", "kill process=nemesis\npause\nfault-free process=nemesis", 1)
			assert.Regexp(t, "^pass", judge("", during, 2*hour), where)
			before := strings.Replace(test.script, "pause", "kill process=nemesis\nfault-free process=nemesis\npause", 1)
			assert.Regexp(t, "^undecided", judge("", before, 2*hour), where)
		}
	}
}

func TestEveryWaitIsBounded(t *testing.T) {
	polling := func(poll string) string { return poll + strings.Repeat("\npause\n"+poll, 4) }
	const byOffset, byConsumer = "poll strategy=offset at=1 max=9", "poll key=c max=9"
	const queue = "append payloads=a\n"
	for _, test := range []struct{ contracts, allow, script string }{
		{"continue kafka nats pulsar redis", "short-polls", "append payloads=a position=1\n" + polling(byOffset) + "\n" + byOffset + " records=1=a"},
		{"restart continue kafka iggy nats pulsar redis", "short-polls", "append payloads=a position=0\n" + polling(byConsumer) + "\n" + byConsumer + " records=0=a"},
		{"rabbitmq", "short-polls", queue + polling(byConsumer) + "\n" + byConsumer + " records=a"},
		{"rabbitmq", "prefetch", queue + polling(byConsumer) + "\n" + byConsumer + " records=a"},
		{"rabbitmq", "prefetch", byConsumer + "\n" + queue + "purge\n" + polling(byConsumer) + "\n" + byConsumer + " records=a"},
	} {
		for name := range strings.FieldsSeq(test.contracts) {
			judge := func(delay, script string, pause int) string {
				c := declared(t, history.Declaration{Semantics: name, Allow: []string{test.allow}, TimeUnit: "ms", MaxPurgeDelay: delay})
				return summary(t, reportOf(t, c, withPauses(t, script, pause)))
			}
			where := fmt.Sprintf("%s %s\n%s", name, test.allow, test.script)
			assert.Regexp(t, "^pass", judge("", test.script, 7*second), where)
			for _, pause := range []int{8 * second, hour} {
				assert.Regexp(t, "^undecided: .*longer than a delay may last, and only "+test.allow, judge("", test.script, pause), where)
			}
			assert.Regexp(t, "^pass", judge("5h", test.script, hour), where)
			unknownUnit := declared(t, history.Declaration{Semantics: name, Allow: []string{test.allow}})
			assert.Regexp(t, "^undecided: .*--time-unit", summary(t, reportOf(t, unknownUnit, withPauses(t, test.script, hour))), where)
			during := strings.ReplaceAll(test.script, "pause", "kill process=nemesis\npause\nfault-free process=nemesis")
			assert.Regexp(t, "^pass", judge("", during, hour), where)
		}
	}
}

// None of these polls shows that the broker was slow.
func TestShortPollsThatAreNoDelay(t *testing.T) {
	const ab, c = "append payloads=a;b position=0\n", "poll key=c max=9"
	for _, test := range []struct{ why, contract, allow, script string }{
		{"each makes progress", "pulsar", "short-polls", ab + "pause\n" + c + " records=0=a\npause\n" + c + " records=1=b"},
		{"the client connects", "pulsar", "short-polls", ab + "pause\n" + c + "\n" + c + " records=0=a;1=b"},
		{"it connects again", "pulsar", "short-polls", ab + c + "\npause\n" + c + "\n" + c + "\n" + c + " records=0=a;1=b"},
		{"nothing is available", "pulsar", "short-polls", c + "\npause\n" + c + "\npause\n" + c + "\n" + ab + c + "\n" + c + " records=0=a;1=b"},
		{"the message is in its buffer", "rabbitmq", "prefetch", c + "\nappend payloads=a\npurge\npause\n" + c + " records=a"},
		{"it has no credit", "rabbitmq", "prefetch", "append payloads=a;b\n" + c + " records=a\n" + strings.Repeat(c+"\npause\n", 3) + "settle key=c payloads=a\n" + c + " records=b"},
	} {
		contract := declared(t, history.Declaration{Semantics: test.contract, Allow: []string{test.allow}, TimeUnit: "ms"})
		assert.Regexp(t, "^pass", summary(t, reportOf(t, contract, withPauses(t, test.script, hour))), test.why)
	}
}

func TestLimitThatRemovesNothing(t *testing.T) {
	const appends = "append payloads=a subject=k position=1\nappend payloads=b subject=k position=2\nappend payloads=c subject=k position=3\n"
	const all, settled = "poll strategy=first max=9 records=1=a;2=b;3=c", "pause\nsettled process=nemesis\n"
	for _, test := range []struct {
		limits      history.Limits
		fail, named string
	}{
		{history.Limits{Messages: 2}, "restart continue", "kafka iggy pulsar redis"},
		{history.Limits{Bytes: 2}, "restart continue", "kafka iggy pulsar redis"},
		{history.Limits{Age: "5"}, "restart continue nats", "kafka iggy pulsar redis"},
		{history.Limits{PerSubject: 1}, "", "continue kafka pulsar"},
	} {
		for name := range strings.FieldsSeq(test.fail + " " + test.named) {
			judge := func(script string, pause int) string {
				r := reportOf(t, declared(t, history.Declaration{Semantics: name, Limits: test.limits, TimeUnit: "ms"}), withPauses(t, script, pause))
				return fmt.Sprint(r.Total, r.NotJudged)
			}
			where, want := name+" "+test.limits.String(), "^pass .*removal by the limits"
			assert.Regexp(t, want, judge(appends+"pause\n"+all, hour), where)
			assert.Regexp(t, want, judge(appends+settled+all, second), where)
			if strings.Contains(test.fail, name) {
				want = "^fail .*limit not enforced"
			}
			assert.Regexp(t, want, judge(appends+settled+all, hour), where)
			if test.limits.Age == "" {
				rest := map[bool]string{false: "2=b;3=c", true: "3=c"}[test.limits.PerSubject > 0]
				got := judge(appends+settled+"poll strategy=first max=9 records="+rest, hour)
				assert.Regexp(t, "^pass", got, where)
				assert.NotContains(t, got, "removal by the limits", where)
			}
		}
	}
}

// The recording has microseconds, and its purge is less than four seconds late. In milliseconds, most replies would
// take over a second.
func TestPassNamesTheUnitThatItAssumesOfAcceptedPurges(t *testing.T) {
	for unit, want := range map[string]string{"": "^pass .*at most 30s late if it is us", "us": "^pass", "ms": "^undecided"} {
		c := declared(t, history.Declaration{Semantics: "restart", Allow: []string{"accepted-purges"}, TimeUnit: unit})
		r := reportOf(t, c, loadCase(t, "iggy/miss-old-purge-excuses-loss.csv"))
		got := fmt.Sprint(r.Total, r.NotJudged)
		assert.Regexp(t, want, got, unit)
		assert.Equal(t, unit == "", strings.Contains(got, "late if it is"), got)
	}
}

// The simulator's clock has microseconds, which its histories do not declare. Some of its purges have a condition, and
// so may have no effect, but only until their deadline.
func TestSimulatedAcceptedPurgesPass(t *testing.T) {
	for seed := range uint64(4) {
		r, err := run.Run(t.Context(), run.Settings{Seed: 1 + seed, Faults: "all", Ops: 600, PurgeAck: "accepted", NoTrace: true})
		require.NoError(t, err)
		var file bytes.Buffer
		require.NoError(t, r.WriteHistory(&file))
		h, err := LoadStream("run", &file)
		require.NoError(t, err)
		assert.Regexp(t, "^pass", summary(t, reportOf(t, declared(t, *h.Declared), h)), seed)

		// A short delay may fail, but then both checkers must say so.
		short := declared(t, history.Declaration{Semantics: "restart", MaxPurgeDelay: "30000"})
		assert.Regexp(t, "^(pass|fail)", summary(t, reportOf(t, short, h)), seed)
	}
}

// Each event of this history may be any time after the previous one.
func TestDelayWithoutTimes(t *testing.T) {
	const sends = `{:process 0 :type :invoke :f :send :value [[:send 1 10]]}
{:process 0 :type :ok :f :send :value [[:send 1 [0 10]]]}
`
	h, err := LoadStream("jepsen", strings.NewReader(sends+`{:process 1 :type :invoke :f :poll :value [[:poll]]}
{:process 1 :type :ok :f :poll :value [[:poll {1 [[0 10]]}]]}
`))
	require.NoError(t, err)
	require.False(t, h.source.HasTimes())
	c := declared(t, history.Declaration{Semantics: "continue", Allow: []string{"stale-reads", "short-polls"}})
	assert.Regexp(t, "^pass", summary(t, reportOf(t, c, h)))

	h.Foreign = loadScript(t, "append payloads=a;b position=0\ndelete-records at=1 position=1\nlist-offsets which=earliest position=0\n"+
		"list-offsets which=earliest position=1\npoll strategy=first max=9 records=1=b").Foreign
	assert.Regexp(t, "^undecided: .*fails without a delay .*give every event a time", summary(t, reportOf(t, c, h)))
}
