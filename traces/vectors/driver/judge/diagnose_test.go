package judge

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
)

func TestBoundsNameTheHarm(t *testing.T) {
	bounds := Bounds{Log: []string{"a", "b", "c", "b", "e"}, MinStart: 1, MaxStart: 2, MinEnd: 4}
	for name, c := range map[string]struct {
		start, end     int
		messages, want string
	}{
		"the longest log":           {1, 5, "b c b e", ""},
		"the shortest log":          {2, 4, "c b", ""},
		"an early end":              {2, 3, "c", MessageLost},
		"a late start":              {3, 5, "b e", MessageLost},
		"a gap":                     {1, 5, "b b e", MessageLost},
		"a removed message":         {0, 4, "a b c b", MessageForbidden},
		"a changed message":         {2, 4, "c x", MessageForbidden},
		"messages in another order": {2, 4, "b c", NoAllowedState},
		"a start beyond the end":    {9, 4, "", MessageLost},
	} {
		require.Equal(t, c.want, bounds.Check(View{Start: c.start, End: c.end, Messages: strings.Fields(c.messages)}), name)
	}
}

func TestRestartKeepsWhatBothViewsHave(t *testing.T) {
	view := func(start int, messages string) View {
		list := strings.Fields(messages)
		return View{start, start + len(list), list, NoBookmark}
	}
	restart := Restart{
		Latest: view(1, "b c"), Next: view(1, "b c d"),
		Checkpointed: []string{"a", "b"}, Since: []string{"a", "b", "c", "d"}, Acknowledged: []string{"b", "c"},
	}
	for want, views := range map[string][]View{
		"":                               {view(1, "b c"), view(1, "b c d")},
		MessageLost:                      {view(2, "c")},
		MessageForbidden:                 {view(1, "b c x")},
		NoAllowedState:                   {view(2, "b c"), view(1, "c b")},
		Symptoms[vectors.DurableAppends]: {view(1, "b")},
		Symptoms[vectors.DurableRemoval]: {view(0, "a b c")},
	} {
		for _, v := range views {
			violations, _ := restart.Check(v)
			var symptoms []string
			for _, found := range violations {
				symptoms = append(symptoms, found.Symptom)
			}
			require.Equal(t, want, strings.Join(symptoms, "; "), v.String())
		}
	}
}

func TestGapInAFillingIsVisible(t *testing.T) {
	require.Equal(t, `[f8..f10 f12 "" 13 m0 m1x]`, MessagesText([]string{"f8", "f9", "f10", "f12", "", "13", "m0", "m1x"}))
}
