package broker

import "strings"

// Matches reports whether a NATS filter selects a subject. The token * stands for one
// token, and > for all that follow.
func Matches(filter, subject string) bool {
	for !SelectsAll(filter) {
		want, filterRest, filterGoesOn := strings.Cut(filter, ".")
		got, subjectRest, subjectGoesOn := strings.Cut(subject, ".")
		if want != "*" && want != got || filterGoesOn != subjectGoesOn {
			return false
		}
		filter, subject = filterRest, subjectRest
	}
	return true
}

// Matcher returns a function that tests subjects against one NATS filter, as Matches does. Most
// filters have no wildcard.
func Matcher(filter string) func(subject string) bool {
	literal := IsLiteral(filter)
	return func(subject string) bool { return subject == filter || !literal && Matches(filter, subject) }
}

// IsLiteral reports whether a filter matches only the subject that equals it.
func IsLiteral(filter string) bool { return filter != "" && !strings.ContainsAny(filter, "*>") }

// SelectsAll reports whether a filter matches every subject.
func SelectsAll(filter string) bool { return filter == "" || filter == ">" }
