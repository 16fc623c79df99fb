package driver_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// A lie changes the replies of a correct log.
type lie func(adapter.Request, *adapter.Reply)

// afterDeletion changes the messages of each view that follows a deletion, and has at least four.
func afterDeletion(change func([]string) []string) lie {
	return func(_ adapter.Request, r *adapter.Reply) {
		if v := r.View; v != nil && *v.Start > 0 && len(v.Messages) >= 4 {
			v.Messages = change(slices.Clone(v.Messages))
		}
	}
}

func drops(from, to int) lie {
	return afterDeletion(func(m []string) []string { return slices.Delete(m, from, to) })
}

func adds(message string) lie {
	return afterDeletion(func(m []string) []string { return append(m, message) })
}

func movesWatermark(by int) lie {
	return func(_ adapter.Request, r *adapter.Reply) {
		if r.Result == adapter.OK && r.Start != nil {
			r.Start = new(*r.Start + by)
		}
	}
}

func movesBookmark(by int) lie {
	return func(_ adapter.Request, r *adapter.Reply) {
		if r.View != nil && *r.View.Bookmark == 8 {
			r.View.Bookmark = new(8 + by)
		}
	}
}

func inReads(change func(*adapter.Reply)) lie {
	return func(q adapter.Request, r *adapter.Reply) {
		if q.Do == adapter.Read && len(r.Messages) > 1 {
			change(r)
		}
	}
}

func TestSecondBugWithAListedSymptomFails(t *testing.T) {
	cases := stored(t, "delete-records-108")
	shortRead := inReads(func(r *adapter.Reply) { r.Messages = r.Messages[1:] })
	for name, lies := range map[string][2]lie{
		"further beyond the cutoff": {drops(0, 1), drops(0, 2)},
		"a gap":                     {drops(0, 2), drops(1, 3)},
		"damaged message":           {adds(""), adds("m1\x00")},
		"other order": {
			afterDeletion(func(m []string) []string { return append(m, m[0]) }),
			afterDeletion(func(m []string) []string { return append(m[1:], m[0]) }),
		},
		"watermark":      {movesWatermark(1), movesWatermark(-1)},
		"bookmark":       {movesBookmark(-5), movesBookmark(1)},
		"failed read":    {shortRead, inReads(func(r *adapter.Reply) { r.Result = adapter.Error })},
		"other messages": {shortRead, inReads(func(r *adapter.Reply) { r.Messages = []string{"other"} })},
	} {
		t.Run(name, func(t *testing.T) {
			log := func(l lie) client.Adapter { return without(t, withoutFaults(t, altered(t, l)), adapter.JournalLoss) }
			o := play.Options{Known: knownFailures(t, run(t, cases, play.Options{}, log(lies[0])))}
			again := run(t, cases, o, log(lies[0]))
			require.NotEqual(t, play.VerdictFail, again.Verdict, again.String())
			second := run(t, cases, o, log(lies[1]))
			require.Equal(t, play.VerdictFail, second.Verdict, "%v\n%s", o.Known.Lines, second)
			require.NotEmpty(t, second.Kinds[0].Shortest.Similar, "both must have one symptom\n%s", second)
		})
	}
}

func TestWrappedErrorStaysKnown(t *testing.T) {
	job := func(o play.Options, why string) *explain.Report {
		return run(t, stored(t, "delete-records-013"), o, withoutFaults(t, altered(t, func(q adapter.Request, r *adapter.Reply) {
			if q.Do == adapter.Recover {
				r.Result, r.Why = adapter.Error, why
			}
		})))
	}
	o := play.Options{Known: knownFailures(t, job(play.Options{}, "recover: bad header"))}
	for why, isNew := range map[string]bool{
		"open /data/log: recover: bad header":    false,
		"recover: segment 7: header: bad header": false,
		"recover: bad checksum":                  true,
		"recover: bad header: permission denied": true,
		"read index: bad header":                 true,
	} {
		report := job(o, why)
		require.Equal(t, isNew, report.Verdict == play.VerdictFail, "%s\n%s", why, report)
	}
}
