package linearize

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
)

// exchange is a request and its reply.
type exchange struct {
	request op.Request
	reply   op.Reply
}

func offset(o op.Offset) op.Position { return op.Position{Incarnation: 1, Offset: o} }

var (
	appendAB = exchange{op.Request{Kind: op.Append, Payloads: []op.Payload{"a", "b"}}, op.Reply{Position: offset(0)}}
	resumeB  = exchange{op.Request{Kind: op.Poll, Max: 1}, op.Reply{Position: offset(1), Count: 1, Records: []op.Record{{Payload: "b"}}}}
)

func stored(o op.Offset) exchange {
	return exchange{request: op.Request{Kind: op.StoreBookmark, At: offset(o)}}
}

func endsAt(o op.Offset) exchange {
	return exchange{op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}, op.Reply{Position: offset(o), Found: true}}
}

// withMistake returns a sequential history, on a model of package broker that has the rule of another broker.
func withMistake(t *testing.T, plant func(*broker.Rules), exchanges ...exchange) *problem.Partition {
	var rec history.Recorder
	for i, x := range exchanges {
		rec.Invoke(0, int64(2*i+1), &x.request)
		rec.Answer(0, int64(2*i+2), &x.reply)
	}
	ops, err := rec.Operations()
	require.NoError(t, err)
	rules := model.PartitionOf(model.Semantics{}, ops).Rules
	plant(&rules)
	return problem.New(rules, ops)
}

func acceptsAnyBookmark(r *broker.Rules)  { r.UncheckedCommits = true }
func resumesAtBookmark(r *broker.Rules)   { r.NextOffsetCommits = true }
func withoutMistakeInRules(*broker.Rules) {}

func TestMistakeInOneModelDoesNotFoolBothCheckers(t *testing.T) {
	for name, c := range map[string]struct {
		p            *problem.Partition
		wrong, right verdict.Verdict
	}{
		"too lenient": {withMistake(t, acceptsAnyBookmark, appendAB, stored(5)), verdict.Pass, verdict.Fail},
		"too strict":  {withMistake(t, resumesAtBookmark, appendAB, stored(0), resumeB), verdict.Fail, verdict.Pass},
	} {
		shared := Partition(t.Context(), c.p, nil, Options{})
		require.Equal(t, c.wrong, shared.Verdict, "%s: the mistake fools two checkers that share the model", name)
		require.Equal(t, Both, shared.Checker, name)

		for _, replay := range []bool{false, true} {
			d := Reference(t.Context(), model.Semantics{}, c.p, nil, Options{}, replay)
			require.Equal(t, verdict.Undecided, d.Verdict, name)
			require.True(t, d.ModelsDisagree, name)
			require.Regexp(t, "^the checkers disagree: .*model/step.go.*--checker porcupine$", d.Reason, name)
		}
		d := Reference(t.Context(), model.Semantics{}, c.p, nil, Options{Checker: Porcupine}, true)
		require.Equal(t, c.right, d.Verdict, name)
		require.Equal(t, Porcupine, d.Checker, name)
	}
	require.FileExists(t, "../../../model/step.go")
}

// After a change of the contract, the other model rejects correct replies. It must not explain porcupine's verdict with one of them.
func TestPorcupineBlamesOnlyWhatItRejects(t *testing.T) {
	for _, c := range []struct {
		plant      func(*broker.Rules)
		classified bool
	}{{withoutMistakeInRules, true}, {resumesAtBookmark, false}} {
		p := withMistake(t, c.plant, appendAB, stored(0), resumeB, endsAt(1))
		d := Reference(t.Context(), model.Semantics{}, p, nil, Options{Checker: Porcupine}, true)
		require.Equal(t, verdict.Fail, d.Verdict)
		require.Len(t, d.Violations, 1)
		v := d.Violations[0]
		require.EqualValues(t, 3, decisive(&v.Violation))
		require.Equal(t, c.classified, v.Class != "")
		if !c.classified {
			require.Contains(t, v.Note, "the reply has position i1:g0:1, but the contract gives i1:g0:2")
		}
	}
}
