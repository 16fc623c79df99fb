package baseline

import (
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/model/operation"
)

// Refused reports whether a run is incomplete because the broker answered with an error, for example because
// it has lost the topic. A request that timed out is no refusal.
func Refused(p *live.Probe) bool {
	if p.Incomplete == nil || p.History == nil || len(p.History.Foreign) == 0 {
		return false
	}
	replies := p.History.Availability.ErrorReplies
	_, last := replies[p.History.Foreign[len(p.History.Foreign)-1].Line]
	return last || p.Unexplained && len(replies) > 0
}

// EndsLike reports whether another run is incomplete too, has stopped at the same request, and has got the same errors.
func (f *Failure) EndsLike(p *live.Probe) bool {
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
