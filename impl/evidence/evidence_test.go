package evidence

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"purgelab/model/op"

	"github.com/stretchr/testify/require"
)

// doubts gives, for each fact that speaks against a log, what the log is worth in a group and alone.
var doubts = map[string]struct{ inGroup, alone Worth }{
	"LacksRemoval":   {None, None},
	"Stranded":       {None, None},
	"Changed":        {None, None},
	"Unexplained":    {None, None},
	"Received":       {Readable, Readable},
	"Doubted":        {Readable, Readable},
	"Incomplete":     {Readable, Readable},
	"Unnamed":        {Readable, Readable},
	"Superseded":     {Readable, Readable},
	"MemberLost":     {Readable, Counts},
	"BehindState":    {Readable, Counts},
	"BesideUnusable": {Readable, Readable},
	"OldRecord":      {Readable, Counts},
}

// Every combination of facts is judged by the worst of them.
func TestJudgeTakesTheWorstFact(t *testing.T) {
	fields := reflect.VisibleFields(reflect.TypeFor[Facts]())
	require.Len(t, fields, len(doubts)+2, "every fact but Found and Alone needs a row in doubts")
	for bits := range 1 << len(fields) {
		var f Facts
		for i := range fields {
			reflect.ValueOf(&f).Elem().Field(i).SetBool(bits>>i&1 == 1)
		}
		want := None
		if f.Found {
			want = Counts
		}
		for i, field := range fields {
			doubt, ok := doubts[field.Name]
			switch {
			case !ok || bits>>i&1 == 0:
			case f.Alone:
				want = min(want, doubt.alone)
			default:
				want = min(want, doubt.inGroup)
			}
		}
		if got, _ := Judge(f); got != want {
			t.Fatalf("%+v is judged as %v, not as %v", f, got, want)
		}
	}
}

func TestEachDoubtHasItsOwnReason(t *testing.T) {
	reasons := map[string]bool{}
	for name := range doubts {
		f := Facts{Found: true}
		reflect.ValueOf(&f).Elem().FieldByName(name).SetBool(true)
		_, reason := Judge(f)
		reasons[reason] = true
	}
	require.Len(t, reasons, len(doubts))
}

func TestLogIsIntactIfItIsWorthEnough(t *testing.T) {
	received := Log{Term: 2, Last: 7, Facts: Facts{Found: true, Received: true}}
	require.Equal(t, Evidence{Intact: true, Term: 2, Last: 7}, received.Evidence(Readable))
	require.Equal(t, Evidence{Term: 2, Last: 7}, received.Evidence(Counts))
	require.Equal(t, Evidence{}, Log{}.Evidence(Readable))
}

func TestEvidence(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	draw := func() Evidence {
		return Evidence{Intact: r.IntN(2) == 0, Term: uint64(r.IntN(3)), Last: op.Number(r.IntN(3))}
	}
	for range 200 {
		a, b := draw(), draw()
		require.False(t, a.Above(b) && b.Above(a))
	}
	intact := Evidence{Intact: true, Term: 1, Last: 1}
	require.True(t, intact.Above(Evidence{Term: 9, Last: 9}))
	require.True(t, Evidence{Intact: true, Term: 2, Last: 5}.Above(Evidence{Intact: true, Term: 1, Last: 9}))
}
