package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// mockTopic is one life of a topic of a laggingKafka.
type mockTopic struct {
	log           []string
	start, commit int
}

// laggingKafka is a correct cluster whose leader and coordinator each follow the controller at their own pace.
type laggingKafka struct {
	r *rand.Rand
	// metadata holds each state of the topic, with nil for an absent one. leader and coordinator index it.
	metadata            []*mockTopic
	leader, coordinator int
	autoCreates         bool
	timeouts            int
	rows                []string
}

// record adds a request that takes effect now. It may overlap up to spread others on each side.
func (k *laggingKafka) record(spread int, row string) {
	now := 100 + 10*len(k.rows)
	k.rows = append(k.rows, fmt.Sprintf("%s call=%d return=%d", row, now-k.r.IntN(10*spread+1), now+k.r.IntN(10*spread+1)))
}

func (k *laggingKafka) exists() bool { return k.metadata[len(k.metadata)-1] != nil }

func (k *laggingKafka) create() string {
	if k.exists() {
		return "CreateTopics code=TOPIC_ALREADY_EXISTS"
	}
	k.metadata = append(k.metadata, &mockTopic{commit: -1})
	return "CreateTopics"
}

func (k *laggingKafka) delete() string {
	if !k.exists() {
		return "DeleteTopics code=3"
	}
	row := "DeleteTopics"
	if k.timeouts < maxTimeouts && k.r.IntN(5) == 0 {
		k.timeouts++
		row += " code=REQUEST_TIMED_OUT"
		if k.r.IntN(2) == 0 {
			return row
		}
	}
	k.metadata = append(k.metadata, nil)
	return row
}

// requestKinds is the number of requests that serve knows.
const requestKinds = 6

func (k *laggingKafka) serve(kind int) string {
	t, g, at := k.metadata[k.leader], k.metadata[k.coordinator], k.r.IntN(3)
	row := [requestKinds]string{
		fmt.Sprint("Produce payloads=m", len(k.rows)), fmt.Sprint("OffsetCommit key=g at=", at), "OffsetFetch key=g",
		fmt.Sprint("Fetch at=", at), fmt.Sprint("DeleteRecords at=", at), "ListOffsets at_time=-1",
	}[kind]
	switch f := strings.Fields(row)[0]; {
	case f == "OffsetFetch" && g == nil:
		return row + " position=-1"
	case f == "OffsetFetch":
		return fmt.Sprint(row, " position=", g.commit)
	case f == "OffsetCommit" && g != nil:
		g.commit = at
		return row
	case f == "OffsetCommit", t == nil:
		if k.autoCreates {
			k.create()
		}
		return row + " code=3"
	case f == "Produce":
		k.coordinator = max(k.coordinator, k.leader) // it is an in-sync replica
		t.log = append(t.log, fmt.Sprintf("%d=m%d", len(t.log), len(k.rows)))
		return fmt.Sprint(row, " position=", len(t.log)-1)
	case f == "ListOffsets":
		return fmt.Sprint(row, " position=", len(t.log))
	case at > len(t.log), f == "Fetch" && at < t.start:
		return row + " code=1"
	case f == "Fetch":
		return fmt.Sprintf("%s start=%d end=%d records=%s", row, t.start, len(t.log), strings.Join(t.log[at:], ";"))
	}
	t.start = max(t.start, at)
	return fmt.Sprint(row, " position=", t.start)
}

// laggingHistory returns the rows of concurrent clients. It ends with one request of each kind to a settled cluster.
func laggingHistory(r *rand.Rand) []string {
	k := &laggingKafka{r: r, metadata: []*mockTopic{{commit: -1}}, autoCreates: r.IntN(2) == 0}
	k.rows = append(k.rows, k.serve(0)+" call=1 return=2")
	spread, lag := r.IntN(4), 1+r.IntN(6)
	for range 20 + r.IntN(50) {
		for _, node := range []*int{&k.leader, &k.coordinator} {
			if r.IntN(lag) == 0 {
				*node = min(*node+1, len(k.metadata)-1)
			}
		}
		switch n := r.IntN(14); {
		case n == 0:
			k.record(spread, k.delete())
		case n == 1 || n < 5 && !k.exists():
			k.record(spread, k.create())
		default:
			k.record(spread, k.serve(r.IntN(requestKinds+1)%requestKinds))
		}
	}
	k.record(0, k.create())
	k.leader, k.coordinator = len(k.metadata)-1, len(k.metadata)-1
	for range spread + 1 {
		k.record(0, "fence process=nemesis")
	}
	k.record(0, "settled process=nemesis")
	for kind := range requestKinds {
		k.record(0, k.serve(kind))
	}
	return k.rows
}

// A cluster that applies deletions late never fails, and a reply that no life can have given never passes.
func TestRepliesAroundDeletionsArePlaced(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	c, count := find(t, "kafka"), 4*seeds.Count()
	c.TimeUnit = "ms"
	var passed, failed uint64
	for seed := range count {
		r := rand.New(rand.NewPCG(seed, 0))
		rows := laggingHistory(r)
		script := strings.Join(rows, "\n")
		total := reportOf(t, c, loadScript(t, script)).Total
		assert.NotEqual(t, verdict.Fail, total.Verdict, "seed %d: %s\n%s", seed, total, script)
		if total.Verdict == verdict.Pass {
			passed++
		} else {
			t.Logf("seed %d: %s", seed, total)
		}

		r.Shuffle(len(rows), func(a, b int) { rows[a], rows[b] = rows[b], rows[a] })
		n := slices.IndexFunc(rows, func(row string) bool {
			return strings.Contains(row, "position=") && !strings.Contains(row, "=m0") && !strings.Contains(row, "position=-1")
		})
		wrong := strings.Replace(rows[n], "position=", "position=99", 1)
		total = reportOf(t, c, loadScript(t, strings.Replace(script, rows[n], wrong, 1))).Total
		assert.NotEqual(t, verdict.Pass, total.Verdict, "seed %d: %s\n%s", seed, wrong, script)
		if total.Verdict == verdict.Fail {
			failed++
		}
	}
	t.Logf("of %d histories, %d pass, and %d fail with a wrong reply", count, passed, failed)
	require.GreaterOrEqual(t, min(passed, failed), count*9/10)
}
