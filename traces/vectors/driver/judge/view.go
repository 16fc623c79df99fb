// Package judge says which guarantee a log's view violates. It knows no disk, no fault and no schedule.
//
// A Table holds the outcomes that a case lists for one step. Bounds and Restart describe the allowed views where it lists
// none. diagnose.go names the harm of a view that none of them allows.
package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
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

// FillingName stands for the message at an offset of a log that the driver has filled.
func FillingName(offset int) string { return "f" + strconv.Itoa(offset) }

// MessagesText lists some messages, and leaves out the middle of a long list. Consecutive ones of a filling become a
// range, so that a gap among thousands stays visible.
func MessagesText(messages []string) string {
	var texts []string
	for len(messages) > 0 {
		text, n := cmp.Or(excerpt.Value(messages[0]), `""`), consecutive(messages)
		if n > 1 {
			text += ".." + messages[n-1]
		}
		texts, messages = append(texts, text), messages[max(n, 1):]
	}
	return "[" + excerpt.Message(strings.Join(texts, " ")) + "]"
}

// consecutive counts the first messages that are the names of consecutive offsets.
func consecutive(messages []string) (n int) {
	first, err := strconv.Atoi(strings.TrimPrefix(messages[0], "f"))
	for err == nil && n < len(messages) && messages[n] == FillingName(first+n) {
		n++
	}
	return n
}

// IsContiguous reports whether the view has one message for each of its offsets.
func (v View) IsContiguous() bool { return v.End-v.Start == len(v.Messages) }
