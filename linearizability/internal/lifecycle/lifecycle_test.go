package lifecycle

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// kafkaHistory reads rows of the form f,offset,payloads,records. Each follows the one before.
func kafkaHistory(t *testing.T, rows ...string) *History {
	table := "process,call,return,f,offset,payloads,records,group\n"
	for n, row := range rows {
		group := ""
		if strings.HasPrefix(row, "Offset") {
			group = "g"
		}
		table += fmt.Sprintf("p,%d,%d,%s,%s\n", 10*n+1, 10*n+2, row, group)
	}
	var reader foreign.Reader
	require.NoError(t, reader.Add("rows", foreign.CSV, strings.NewReader(table)))
	r, err := reader.Finish()
	require.NoError(t, err)
	return &History{
		Behaviour: Behaviour{Lags: true, AutoCreates: true}, Availability: r.Availability, Ops: r.Ops, TopicOf: r.Source.TopicName,
		Rules: broker.Rules{ShortPolls: true, UncheckedCommits: true, WholeBatches: true},
	}
}

const deleteTopic, createTopic = "DeleteTopics,,,", "CreateTopics,,,"

func split(ctx context.Context, t *testing.T, h *History) []*Life {
	lives, err := Split(ctx, h)
	require.NoError(t, err)
	return lives[op.Partition(0)]
}

func TestOffsetsAndPayloadsPlaceRepliesWithoutASearch(t *testing.T) {
	h := kafkaHistory(t, "Produce,0,a,", deleteTopic, createTopic, "Produce,1,b,", "Fetch,1,,1=b", "Produce,0,x,", "Produce,1,y,", "Fetch,0,,0=x")
	topic := h.topics()[0]
	known, _ := topic.deletions()
	for _, slow := range []bool{false, true} {
		x := &assignment{topic: topic, partition: topic.parts[0], windows: topic.windows(topic.newSchedule(known), slow), slow: slow}
		want := []span{{0, 0}, {0, 0}, {0, 0}, {1, 1}, {1, 1}, {1, 1}}
		require.Equal(t, want, x.begin().spans, "slow: %v", slow)
	}
}

func TestAnEmptyTopicIsALife(t *testing.T) {
	lives := split(t.Context(), t, kafkaHistory(t, deleteTopic, createTopic, "Produce,0,x,", "Fetch,0,,0=x"))
	require.Empty(t, lives[0].Requests)
	require.Len(t, lives[1].Requests, 4)
	require.Nil(t, lives[1].Problem)
}

func TestAnImpossiblePollNeedsNoSearch(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	lives := split(ended, t, kafkaHistory(t, "Produce,0,a;b;c,", deleteTopic, "Fetch,0,,0=a;2=c"))
	require.Equal(t, Impossible, lives[1].Problem.Kind)
	require.Equal(t, &broker.Break{Want: 1, Got: 2}, lives[1].Problem.Break)
}

func TestASearchThatGivesUpProvesNothing(t *testing.T) {
	// No offset shows that only the old topic can have the commit, and that the last reply then fits neither.
	rows := []string{"OffsetCommit,1,,", deleteTopic, createTopic, "OffsetFetch,-1,,", "OffsetFetch,1,,"}
	for work, want := range map[int]Basis{0: Tentative, baseWork: Exhausted} {
		topic := kafkaHistory(t, rows...).topics()[0]
		topic.work = work
		lives, err := topic.split(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, min(lives[0].Basis, lives[1].Basis), "work %d", work)
	}
}

func TestDeadline(t *testing.T) {
	h := kafkaHistory(t, "Produce,0,a,", deleteTopic, createTopic, "Produce,1,b,", "Produce,0,x,")
	late := h.Ops[3].Call
	require.Equal(t, &foreign.Period{From: h.Ops[1].Return, To: late}, split(t.Context(), t, h)[0].Delay)

	h.Deadline = func(int64) int64 { return late - 1 }
	require.Equal(t, LongDelay, split(t.Context(), t, h)[1].Problem.Kind)

	h.Promised = true
	lives := split(t.Context(), t, h)
	require.Nil(t, lives[1].Problem)
	require.NotEqual(t, Tentative, lives[1].Basis)
}

// Copying each write of unknown outcome into every later life would exceed maxCopies.
func TestALifeGetsOnlyTheStragglersThatItNeeds(t *testing.T) {
	const lives, writes = 300, 10
	var rows []string
	for n := range lives {
		rows = append(rows, fmt.Sprintf("Produce,0,a%d,", n))
		for k := range writes {
			rows = append(rows, fmt.Sprintf("Produce,,u%d-%d,", n, k))
		}
		rows = append(rows, deleteTopic, createTopic)
	}
	h := kafkaHistory(t, append(rows, "Produce,0,z,", "Fetch,0,,0=z;1=u0-0")...)
	for i := range h.Ops {
		if o := &h.Ops[i]; o.F == operation.Append && o.Answer.Position == nil {
			o.Outcome, o.Return = operation.Unknown, never
		}
	}
	found := split(t.Context(), t, h)
	require.Len(t, found, lives+1)
	for _, l := range found[:lives] {
		require.Nil(t, l.Problem)
		require.Less(t, len(l.Ops), 2*writes)
	}
	require.Greater(t, len(found[lives].Ops), lives*writes)
}
