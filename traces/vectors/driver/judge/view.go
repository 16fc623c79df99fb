// Package judge says which guarantee a log's view violates. It knows no disk, no fault and no schedule.
//
// A Table holds the outcomes that a case lists for one step. Bounds and Restart describe the allowed views where it lists
// none. diagnose.go names the harm of a view that none of them allows.
package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/vectors"
)

const NoBookmark = -1

// A View is what a client sees.
type View struct {
	Start, End int
	Messages   []string
	Bookmark   int
}

func (v View) String() string {
	text := fmt.Sprintf("start %d, end %d, messages %s", v.Start, v.End, MessagesText(v.Messages))
	if v.Bookmark == NoBookmark {
		return text + ", no bookmark"
	}
	return fmt.Sprintf("%s, bookmark %d", text, v.Bookmark)
}

func (v View) Has(message string) bool { return slices.Contains(v.Messages, message) }

func (v View) offsetOf(message string) int { return v.Start + slices.Index(v.Messages, message) }

func ViewOf(o vectors.Outcome) View {
	return View{int(o.Start), int(o.End), o.Messages, int(o.Bookmark)}
}

// SameLog reports whether the view has the offsets and messages of an outcome.
func (v View) SameLog(o *vectors.Outcome) bool {
	return v.End == int(o.End) && int(o.Start) <= v.Start && v.Start <= int(o.MaxStart) &&
		slices.Equal(v.Messages, o.Messages[v.Start-int(o.Start):])
}

// MessagesText lists some messages, and leaves out the middle of a long list.
func MessagesText(messages []string) string {
	texts := make([]string, len(messages))
	for i, m := range messages {
		texts[i] = cmp.Or(excerpt.Value(m), `""`)
	}
	return "[" + excerpt.Message(strings.Join(texts, " ")) + "]"
}

// IsContiguous reports whether the view has one message for each of its offsets.
func (v View) IsContiguous() bool { return v.End-v.Start == len(v.Messages) }
