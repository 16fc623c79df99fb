package linearize

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// stream is a correct stream, which holds the subject of each stored position.
type stream struct {
	subjects map[int64]string
	end      int64
}

func (s *stream) positions(subject string) []int64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.subjects)), func(at int64) bool { return subject != "" && s.subjects[at] != subject })
}

// do executes a random request. An append with a rollup may stop halfway if crashes is set.
func (s *stream) do(r *rand.Rand, crashes bool) (o operation.Op) {
	subject := []string{"a", "b", ""}[r.IntN(3)]
	switch r.IntN(6) {
	case 0, 1:
		o.F, o.Ask = operation.Append, operation.Ask{Subject: cmp.Or(subject, "a"), Payloads: []op.Payload{op.Payload(fmt.Sprint("m", s.end))}}
		o.Ask.Rollup = []operation.Rollup{0, 0, 0, operation.RollupSubject, operation.RollupAll}[r.IntN(5)]
		maps.DeleteFunc(s.subjects, func(_ int64, other string) bool {
			return !crashes && (o.Ask.Rollup == operation.RollupAll || o.Ask.Rollup == operation.RollupSubject && other == o.Ask.Subject)
		})
		s.subjects[s.end], o.Answer.Position = o.Ask.Subject, operation.At(s.end)
		s.end++
	case 2:
		o.F, o.Ask.At = operation.DeleteMessage, operation.At(1+r.Int64N(s.end))
		if s.subjects[o.Ask.At.Offset] == "" {
			o.Answer.Code = op.NotFound
		}
		delete(s.subjects, o.Ask.At.Offset)
	case 3:
		o.F, o.Ask.Subject, o.Answer.Count = operation.Count, subject, new(uint32(len(s.positions(subject))))
		o.Conditions = &operation.Conditions{Settled: 1, NextSettled: operation.Never, Fence: operation.Never, Fault: operation.Never}
	default:
		o.F, o.Ask, o.Answer.Records = operation.Poll, operation.Ask{Strategy: op.First, Subject: subject, Max: new(uint32(100))}, []operation.Record{}
		for _, at := range s.positions(subject) {
			o.Answer.Records = append(o.Answer.Records, operation.Record{At: operation.At(at), Payload: op.Payload(fmt.Sprint("m", at))})
		}
	}
	return o
}

// Both checkers accept the concurrent histories of a correct stream, and agree once a reply is changed.
func TestDeletionsRollupsAndCounts(t *testing.T) {
	refuted := 0
	for seed := range uint64(300) {
		r, s := rand.New(rand.NewPCG(seed, 0)), &stream{subjects: map[int64]string{}, end: 1}
		ops := []operation.Op{{F: operation.RecreateTopic, Outcome: operation.Answered, Call: 1, Return: 2}}
		for n := range int64(16) {
			lost := r.IntN(6) == 0
			o := s.do(r, lost && r.IntN(2) == 0)
			o.Process, o.Outcome, o.Call, o.Return = int(n), operation.Answered, 100+10*n-r.Int64N(25), 100+10*n+r.Int64N(25)
			if lost && o.Writes() {
				o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
			}
			ops = append(ops, o)
		}
		slices.SortStableFunc(ops, func(a, b operation.Op) int { return cmp.Compare(a.Call, b.Call) })
		decide := func() Decision {
			return Partition(t.Context(), problem.New(broker.Rules{Kind: broker.Stream}, ops), nil, Options{})
		}
		d := decide()
		require.Equal(t, verdict.Pass, d.Verdict, "seed %d: %s %v", seed, d.Reason, d.Violations)

		switch o := &ops[1+r.IntN(len(ops)-1)]; {
		case o.Answer.Count != nil:
			*o.Answer.Count++
		case len(o.Answer.Records) > 0:
			o.Answer.Records = o.Answer.Records[1:]
		case o.DeletesMessage() && o.HasAnswer():
			o.Answer.Code = op.NotFound - o.Answer.Code
		}
		d = decide()
		require.NotEqual(t, verdict.Undecided, d.Verdict, "seed %d: %s", seed, d.Reason)
		if d.Verdict == verdict.Fail {
			refuted++
		}
	}
	require.Greater(t, refuted, 50)
}
