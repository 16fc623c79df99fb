package secrets

import (
	"regexp"
	"strings"
	"sync"

	"purgelab/internal/excerpt"
)

// WithheldLog names the private file that has the result of Withheld.Log.
const WithheldLog = "replies.log"

// A program may answer every request with another long error, so Withheld keeps only so many texts, of so many characters.
const maxWithheld, maxWithheldLength = 1000, 4096

// Withheld collects the complete texts that a Quoter has abridged. Of those that differ only in their numbers, it keeps the
// first. Its zero value is ready for use, and it is safe for concurrent use.
type Withheld struct {
	// Show, if not nil, also gets each text that the user needs in order to repair an adapter.
	Show func(line string)

	mu   sync.Mutex
	seen map[string]bool
	log  strings.Builder
}

var digits = regexp.MustCompile(`\d+`)

func (w *Withheld) add(abridged, complete string, urgent bool) {
	complete = excerpt.Escape(excerpt.Head(complete, maxWithheldLength))
	key := digits.ReplaceAllLiteralString(complete, "")
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.seen[key] || len(w.seen) == maxWithheld {
		return
	}
	if w.seen == nil {
		w.seen = map[string]bool{}
	}
	w.seen[key] = true
	w.log.WriteString("quoted:   " + excerpt.Message(abridged) + "\ncomplete: " + complete + "\n")
	if urgent && w.Show != nil {
		w.Show(excerpt.Message(complete))
	}
}

// Log returns two lines for each text: its quotation, and the text itself.
func (w *Withheld) Log() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return []byte(w.log.String())
}
