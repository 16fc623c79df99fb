package judge

import (
	"slices"
	"strings"

	"purgelab/traces/vectors"
)

// A Violation is a guarantee that a view has not kept.
type Violation struct {
	Guarantee       vectors.Guarantee
	Symptom         string // the same words for every violation of a kind
	Expected, Found string
}

func (v *Violation) Error() string { return v.Symptom }

// The symptoms of some views that no waiver allows.
const (
	MessageLost       = "a message is lost"
	MessageForbidden  = "a message is readable that must not be"
	NoAllowedState    = "the offsets and messages form no allowed state"
	WrongBookmark     = "the bookmark is wrong"
	bookmarkBeyondEnd = "the bookmark is at or beyond the end"
)

// Symptoms holds that of each guarantee which an outcome can give up.
var Symptoms = map[vectors.Guarantee]string{
	vectors.DurableRemoval: "a completed removal is undone",
	vectors.AtomicRemoval:  "a removal or an install is half done",
	vectors.AtomicAppend:   "only a part of a batch survives",
	vectors.SameInstant:    "the start, the end and the bookmark recover to different ops",
	vectors.BookmarkStays:  "a deletion moves the bookmark",
	vectors.DurableAppends: "an acknowledged append is lost",
	vectors.ExactDeletion:  "a deletion stops below its offset",
	vectors.DurableReads:   "an append that was served, but never acknowledged, is lost",
}

// Harm says what a view with several needs has lost. Such a view is far from every correct state, and may have another
// cause than the one that its outcome assumes, so the text names only what it shows.
func Harm(v View, needs []vectors.Guarantee) string {
	var harms []string
	if slices.Contains(needs, vectors.DurableAppends) {
		harms = append(harms, Symptoms[vectors.DurableAppends])
	}
	for _, g := range needs {
		switch {
		case g == vectors.DurableAppends:
		case g == vectors.DurableRemoval && len(v.Messages) == 0:
			harms = append(harms, "the offsets are those before a completed removal")
		default:
			harms = append(harms, Symptoms[g])
		}
	}
	return strings.Join(harms, ", and ")
}
