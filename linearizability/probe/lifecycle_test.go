package probe

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// lifecycleCase describes a mock topic, the text that its passing history must contain, and the
// simulated bugs (quirks) that must make the probe fail.
type lifecycleCase struct {
	name    string
	profile adapter.Profile
	change  func(*adapter.Profile)
	shows   string
	quirks  string
}

// removal is a placeholder among the texts that a history must contain. It requires evidence that
// the topic's retention limits removed a message.
const removal = "a removal"

func limits(l history.Limits, features ...operation.Feature) func(*adapter.Profile) {
	return func(p *adapter.Profile) { p.Limits, p.Features = l, slices.Concat(p.Features, features) }
}

func features(f ...operation.Feature) func(*adapter.Profile) { return limits(history.Limits{}, f...) }

func maxAge(p *adapter.Profile) { p.MaxAge = 10 * time.Millisecond }

var lifecycleCases = []lifecycleCase{
	{"stream of 3 messages", subjectProfile(), limits(history.Limits{Messages: 3}), removal, "keeps-one-less ignores-its-limit"},
	{"stream of 1 per subject", subjectProfile(), limits(history.Limits{PerSubject: 1}), removal, "compacts-across-subjects ignores-its-limit"},
	{"stream with an age", subjectProfile("lagging-consumers"), maxAge, removal, "expires-early"},
	{"ack wait", subjectProfile(), func(p *adapter.Profile) { p.AckWait = 20 * time.Millisecond }, "ack_wait", "never-redelivers redelivers-at-once"},
	{
		"changing consumers", subjectProfile(), features(operation.FeatureDeleteConsumer, operation.FeatureSeekConsumer, operation.FeatureCreateAtEnd), "delete-consumer",
		"serves-deleted-consumers remembers-deleted-consumers ignores-seeks",
	},
	{"new stream", subjectProfile(), features(operation.FeatureRecreateTopic), "recreate-topic", "recreation-keeps-consumers recreation-keeps-numbering"},
	{"log of 12 bytes", logProfile("kafka"), limits(history.Limits{Bytes: 12}), removal, "keeps-one-less"},
	{"log with an age", logProfile("kafka"), maxAge, removal, "expires-early"},
	{"compacted log", logProfile("kafka"), limits(history.Limits{PerSubject: 1}, adapter.MessageKeys), removal, "compacts-across-subjects never-purges"},
	{"log that is only compacted", logProfile("kafka"), func(p *adapter.Profile) {
		limits(history.Limits{PerSubject: 1}, adapter.MessageKeys)(p)
		p.RefusesPurges = true
	}, removal, "deletes-despite-refusing"},
	{"producer time", logProfile("kafka"), func(p *adapter.Profile) {
		features(operation.FeatureTimestamps, operation.FeatureProducerTime)(p)
		p.MaxAppend = 1
	}, `"which":"timestamp"`, "assumes-ordered-timestamps"},
	{"new log", logProfile("kafka"), features(operation.FeatureRecreateTopic, operation.FeatureBookmarks), "recreate-topic", "recreation-keeps-messages recreation-keeps-bookmarks"},
}

// untilSeed probes a mock broker with one seed after another until done accepts the result. A short
// probe may not send the requests under test, especially on a busy machine.
func untilSeed(t *testing.T, profile adapter.Profile, quirk string, clients int, done func(*Result) bool) {
	const seeds = 12
	for seed := range uint64(seeds) {
		if done(probeMock(t, profile, quirk, func(o *Options) {
			o.Seed, o.Clients, o.Rate = seed+1, clients, 1000
			o.Duration, o.SettleInterval = time.Duration(seed+2)*100*time.Millisecond, 100*time.Millisecond
		})) {
			return
		}
	}
	t.Errorf("none of %d seeds showed it", seeds)
}

func TestLifecycleMocks(t *testing.T) {
	suite.Integration(t)
	var group sync.WaitGroup
	defer group.Wait()
	run := func(name string, f func(*testing.T)) { group.Go(func() { t.Run(name, f) }) }
	for _, c := range lifecycleCases {
		c.change(&c.profile)
		run(c.name, func(t *testing.T) {
			untilSeed(t, c.profile, "", 3, func(r *Result) bool {
				require.NotEqual(t, verdict.Fail, r.Verdict, r.Reason)
				if r.Verdict != verdict.Pass {
					t.Log(r.Reason)
					return false
				}
				return c.shows == removal && r.Evidence.Expiries > 0 || strings.Contains(string(readFile(t, r.Out, HistoryFile)), c.shows)
			})
		})
		for quirk := range strings.FieldsSeq(c.quirks) {
			run(c.name+","+quirk, func(t *testing.T) {
				untilSeed(t, c.profile, quirk, 1, func(r *Result) bool {
					t.Log(r.Verdict, r.Reason)
					return r.Verdict == verdict.Fail
				})
			})
		}
	}
}

// A limit of one message explains every removal, except to a read that directly follows a purge.
func TestPurgeIsSeenUnderATightLimit(t *testing.T) {
	profile := subjectProfile()
	profile.Limits.Messages = 1
	r := probeMock(t, profile, "", settleOnly)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}

// After a seek, clients may hold two deliveries of one message, and answer them with a nak and an ack.
func TestAckCancelsARedelivery(t *testing.T) {
	const pull = "poll strategy=next key=consumer-1 max=1\n"
	script := workload(t, "append m1 subject=a\n"+pull+"seek-consumer at=m1 key=consumer-1\n"+pull+"nak m1 key=consumer-1\nack m1 key=consumer-1\n"+pull)
	replay := func(o *Options) { o.Replay, o.ShrinkTimeout = script, 0 }
	profile := subjectProfile()
	features(operation.FeatureSeekConsumer)(&profile)

	r := probeMock(t, profile, "", replay)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	r = probeMock(t, profile, "acks-leave-redeliveries", replay)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "consumer-1 got m1, which it had already acknowledged")
}
