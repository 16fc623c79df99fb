package examine

import (
	"slices"

	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/script"
)

// maxGuesses bounds the earlier scripts that a failure at another call is tried with.
const maxGuesses = 3

// guesses returns the trimmed scripts of earlier findings, moved to the call of a suspect that contains
// them. Neighbouring calls often do the same harm, and one replay then saves the trimming.
func (x *Examiner) guesses(s *suspect) (scripts []*script.Script) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, own := range []*script.Script{s.WithSimplerFaults(), s.Script} {
		whole := *s.Failure
		whole.Script = own
		for _, f := range slices.Backward(x.findings) {
			guess := f.Failure
			if guess.Script = f.WithTargetOf(own); guess.Script == nil || !f.Reproduced() || triage.Compare(&guess, &whole) == triage.Different {
				continue
			}
			if !slices.ContainsFunc(scripts, func(other *script.Script) bool { return other.Key() == guess.Key() }) {
				scripts = append(scripts, guess.Script)
			}
		}
	}
	return scripts[:min(len(scripts), maxGuesses)]
}
