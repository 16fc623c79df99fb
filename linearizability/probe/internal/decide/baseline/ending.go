package baseline

import (
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/play"
	"purgelab/model/operation"
)

// EndsLike reports whether another run is incomplete too, has stopped at the same request, and has got the same errors.
func (f *Facts) EndsLike(p *play.Recording) bool {
	other := newTranscript(p)
	if p.Incomplete == nil || f.stoppedAt() != other.stoppedAt() {
		return false
	}
	return maps.Equal(f.errorReplies(), other.errorReplies())
}

// stoppedAt returns the request that follows the last answered one, or the zero value.
func (t *transcript) stoppedAt() (q question) {
	if o := t.firstUnanswered(); o != nil {
		q = t.byLine[o.Line].question
	}
	return q
}

func (t *transcript) firstUnanswered() (first *operation.Op) {
	for i, o := range slices.Backward(t.ops()) {
		if o.HasAnswer() {
			break
		}
		first = &t.ops()[i]
	}
	return first
}

// errorReplies returns the broker's errors, each with the step that got it, and the steps that failed.
func (t *transcript) errorReplies() map[exchange]bool {
	set := map[exchange]bool{}
	for _, o := range t.ops() {
		if reply, ok := t.History.Availability.ErrorReplies[o.Line]; ok {
			set[exchange{question{step: t.byLine[o.Line].step}, reply.Text}] = true
		}
	}
	for step, played := range t.Played {
		if played.Failed != nil {
			set[exchange{question: question{step: step}}] = true
		}
	}
	return set
}
