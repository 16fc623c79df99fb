package secrets

import (
	"regexp"
	"strings"
)

// A Quoter makes the text of another program fit for a report. It has a method for each kind of text, and every such text
// must pass one of them before anything shortens it. A nil Quoter changes nothing.
type Quoter struct {
	filter   Filter
	withheld *Withheld
}

// Quoter returns a Quoter that removes the known secrets. Unless withheld is nil, it also abridges each text, and adds
// the complete one to withheld.
func (f Filter) Quoter(withheld *Withheld) *Quoter { return &Quoter{f, withheld} }

// A treatment says how one kind of text is quoted.
type treatment struct {
	// own is set if the text may have purgelab's own words; see Filter.Own.
	own     bool
	abridge func(string) string
	// urgent is set if the user needs the complete text in order to repair an adapter.
	urgent bool
}

func (q *Quoter) quote(text string, t treatment) string {
	switch {
	case q == nil || text == "":
		return text
	case t.own:
		text = q.filter.Own.Replace(text)
	default:
		text = q.filter.Foreign.Replace(text)
	}
	if q.withheld == nil {
		return text
	}
	abridged := t.abridge(text)
	if abridged != text {
		q.withheld.add(abridged, text, t.urgent)
	}
	return abridged
}

// Text is for free text, such as the error in a reply.
func (q *Quoter) Text(text string) string { return q.quote(text, treatment{abridge: Abridge}) }

// ClientError is for the error of one of purgelab's clients, which may include what the broker has sent.
func (q *Quoter) ClientError(text string) string {
	return q.quote(text, treatment{own: true, abridge: Abridge})
}

// Version is for the name and the version of a broker.
func (q *Quoter) Version(text string) string {
	return q.quote(text, treatment{abridge: abridgeVersion})
}

// MalformedLine is for a line of an adapter that is no reply.
func (q *Quoter) MalformedLine(text string) string {
	return q.quote(text, treatment{abridge: Abridge, urgent: true})
}

// UnknownWord is for a name or a value that the protocol does not allow. It keeps a misspelling.
func (q *Quoter) UnknownWord(text string) string {
	return q.quote(text, treatment{abridge: abridgeWord, urgent: true})
}

// Mistake is for a sentence of purgelab that has such words in double quotes.
func (q *Quoter) Mistake(text string) string {
	return q.quote(text, treatment{abridge: abridgeMistake, urgent: true})
}

// numbered matches the beginning of a message of the test vectors.
var numbered = regexp.MustCompile(`^m\d`)

// Message is for a stored message that a log has returned, which may be one of the large random texts that it was sent. It
// leaves one of only letters and digits unchanged, unless all of it is a secret. A damaged message keeps its name.
func (q *Quoter) Message(text string) string {
	if q == nil {
		return text
	}
	if _, secret := q.filter.known[text]; isAlphanumeric(text) && (!secret || len(text) < minEncoded) {
		return text
	}
	if numbered.MatchString(text) {
		return q.filter.Foreign.Replace(text)
	}
	return q.Text(text)
}

func isAlphanumeric(text string) bool {
	return strings.TrimLeft(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == ""
}

// Name is for the path of a file, or of a call to a store. The result has as many elements.
func (q *Quoter) Name(path string) string {
	if q == nil {
		return path
	}
	return q.filter.names.path(path)
}

// HasPassword is for a text that cannot be changed, because the broker must get it back.
func (q *Quoter) HasPassword(text string) bool {
	return q != nil && q.filter.names.passwords.Replace(text) != text
}
