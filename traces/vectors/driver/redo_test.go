package driver_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/play"
)

// manualLog applies ops as docs/vector-adapter.md defines them. It shares nothing with the specification.
type manualLog struct {
	incarnation, generation, start, bookmark vectors.Int
	messages                                 []string
}

func (l manualLog) end() vectors.Int { return l.start + vectors.Int(len(l.messages)) }

func (l manualLog) after(o vectors.Op) manualLog {
	switch {
	case o.Kind == vectors.Recreate && o.Incarnation > l.incarnation:
		return manualLog{incarnation: o.Incarnation, bookmark: -1}
	case o.Incarnation != l.incarnation:
	case o.Kind == vectors.Purge && o.Generation > l.generation:
		return manualLog{incarnation: l.incarnation, generation: o.Generation, bookmark: -1}
	case o.Kind == vectors.Append:
		l.messages = slices.Concat(l.messages, o.Messages)
	case o.Kind == vectors.StoreBookmark && o.Generation == l.generation:
		l.bookmark = o.Offset
	case o.Kind == vectors.DeleteBookmark:
		l.bookmark = -1
	case o.Kind == vectors.DeleteRecords && o.Offset == -1:
		l.start, l.messages = l.end(), nil
	case o.Kind == vectors.DeleteRecords && l.start < o.Offset && o.Offset <= l.end():
		l.start, l.messages = o.Offset, l.messages[o.Offset-l.start:]
	}
	return l
}

func (l manualLog) shows(o vectors.Outcome) bool {
	return l.start == o.Start && l.bookmark == o.Bookmark && slices.Equal(l.messages, o.Messages)
}

// checkRedo requires that the ops of each outcome bring every log that can show it up to date. A log does not
// show its generation, so each one since the last checkpoint that has had the outcome's messages is tried.
func checkRedo(t *testing.T, c play.Case) {
	now := manualLog{incarnation: 1, bookmark: -1}
	window := []manualLog{now}
	for i, s := range c.Steps {
		for _, o := range s.Ops {
			now = now.after(o)
			window = append(window, now)
		}
		recovered := s.Interrupted
		if s.Action == vectors.Recover {
			recovered = s.Outcomes
		} else if s.Action != vectors.Crash {
			require.True(t, now.shows(s.Outcomes[0]), "%s, step %d", c.Name, i)
		}
		for _, o := range recovered {
			tried := false
			for _, past := range window {
				doomed := past.incarnation != now.incarnation || past.generation != now.generation
				if past.end() < o.End || len(o.Messages) > 0 && !slices.Contains(past.messages, o.Messages[len(o.Messages)-1]) {
					continue
				}
				for _, start := range []vectors.Int{o.Start, o.MaxStart} {
					if !doomed && start > now.start {
						continue
					}
					l := manualLog{past.incarnation, past.generation, start, o.Bookmark, o.Messages[start-o.Start:]}
					for _, k := range o.Redo {
						l = l.after(s.Resend[k])
					}
					if slices.Contains(o.Needs, vectors.BookmarkStays) && now.bookmark >= 0 && max(l.bookmark, now.bookmark) < now.start {
						l.bookmark = now.bookmark // such a log raises its bookmark anyway
					}
					tried = true
					if l.incarnation != now.incarnation || l.generation != now.generation || l.start != now.start ||
						l.bookmark != now.bookmark || !slices.Equal(l.messages, now.messages) {
						t.Fatalf("%s, step %d: outcome %+v in generation %d leads to %+v, not to %+v", c.Name, i, o, past.generation, l, now)
					}
				}
			}
			require.True(t, tried, "%s, step %d: no log can show %+v", c.Name, i, o)
		}
		if s.Action == vectors.Checkpoint || s.Action == vectors.Install {
			window = []manualLog{now}
		}
	}
}

func TestStoredOutcomesLeadBack(t *testing.T) {
	for _, c := range load(t, storedCases) {
		checkRedo(t, c)
	}
}
