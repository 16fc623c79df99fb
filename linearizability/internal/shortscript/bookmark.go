package shortscript

import "purgelab/model/operation"

// bookmarkSteps is the length of the shortest sequence that deletes a stored bookmark.
const bookmarkSteps = 3

// BookmarkDeletions returns the sequences of exactly n steps that begin by appending one message, storing
// a bookmark and deleting it. Each step changes something, and none has to be a purge.
func (s *Space) BookmarkDeletions(n int) []*Script {
	if n < bookmarkSteps {
		return nil
	}
	scripts := s.levels[0]
	for length := 1; length <= n; length++ {
		var longer []*Script
		for _, script := range scripts {
			for _, next := range s.extensions(script) {
				if next.idle || len(next.step.Ask.Payloads) > 1 {
					continue
				}
				if length != bookmarkSteps || next.step.F == operation.DeleteBookmark {
					longer = append(longer, next)
				}
			}
		}
		scripts = longer
	}
	return scripts
}
