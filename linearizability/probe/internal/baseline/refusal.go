package baseline

import (
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/verdict"
)

// EndsInRefusal reports whether a run is undecided because the broker kept answering with an error, for
// example because it has lost the topic. A request that timed out is no refusal.
func EndsInRefusal(p *run.Probe) bool { return lastError(p) != "" }

// SameRefusal reports whether two runs got the same replies, and then ended in the same refusal.
func SameRefusal(p, old *run.Probe) bool {
	if !EndsInRefusal(p) || lastError(p) != lastError(old) {
		return false
	}
	own, other := newTranscript(p), newTranscript(old)
	return own.lastQuestion() == other.lastQuestion() && own.isPartOf(other)
}

func lastError(p *run.Probe) string {
	if p.Result.Verdict != verdict.Undecided || p.Incomplete == nil || p.History == nil || len(p.History.Foreign) == 0 {
		return ""
	}
	return p.History.Availability.ErrorReplies[p.History.Foreign[len(p.History.Foreign)-1].Line].Text
}

func (t *transcript) lastQuestion() question {
	return t.byLine[t.History.Foreign[len(t.History.Foreign)-1].Line].question
}
