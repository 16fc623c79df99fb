package known

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// The fixed words of a line, whose fields are the guarantee, the faults, the symptom, any detail and any case.
const (
	separator       = "; "
	casePrefix      = "case "
	beyondSmoke     = ", beyond --smoke"
	noFault         = "no-fault"
	betweenRequests = " between requests"
	ignored         = "ignored "
	then            = ", then "
)

// normalized returns the failure as a line holds it.
func (f Failure) normalized() Failure {
	f.Symptom, f.Detail = field(f.Symptom), field(f.Detail)
	if f.Fault.strength() > 0 && f.Then == Crash { // the log has already recovered once
		f.Then = NoFault
	}
	if f.Request == "" || f.Fault.strength() == 0 && f.Fault != IOError {
		f.Acknowledged = false
	}
	return f
}

// field keeps a text from ending its field or its line.
func field(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, "?"), func(r rune) bool { return r == ';' || unicode.IsSpace(r) || !unicode.IsPrint(r) })
	return strings.Join(words, " ")
}

// String returns the line of the failure, without a case.
func (f Failure) String() string {
	f = f.normalized()
	fields := []string{f.Guarantee, f.faultText(), f.Symptom}
	if f.Detail != "" {
		fields = append(fields, f.Detail)
	}
	return strings.Join(fields, separator)
}

func (f Failure) faultText() string {
	text := string(f.Fault)
	if f.Fault == NoFault {
		text = noFault
	}
	switch {
	case f.Request == "":
		text += betweenRequests
	case f.Acknowledged && f.Fault == IOError:
		text = ignored + text + " in " + f.Request
	case f.Acknowledged:
		text += " after " + f.Request
	default:
		text += " in " + f.Request
	}
	if f.Then != NoFault {
		text += then + string(f.Then)
	}
	return text
}

func (l Line) String() string {
	text := l.Failure.String()
	if l.Case == "" {
		return text
	}
	text += separator + casePrefix + field(l.Case)
	if l.BeyondSmoke {
		text += beyondSmoke
	}
	return text
}

var (
	guaranteeField = regexp.MustCompile(`^[a-z-]+$`)
	faultField     = regexp.MustCompile(`^(` + ignored + `)?([a-z-]+)(?:` + betweenRequests + `| (in|after) ([^\s,]+))(?:` + then + `([a-z-]+))?$`)
)

func parseLine(text string) (l Line, ok bool) {
	fields := strings.Split(text, ";")
	for i := range fields {
		fields[i] = field(fields[i])
	}
	if name, found := strings.CutPrefix(fields[len(fields)-1], casePrefix); found {
		l.Case, l.BeyondSmoke = strings.CutSuffix(name, beyondSmoke)
		fields = fields[:len(fields)-1]
	}
	if len(fields) < 3 || len(fields) > 4 || !guaranteeField.MatchString(fields[0]) || slices.Contains(fields, "") {
		return Line{}, false
	}
	l.Guarantee, l.Symptom = fields[0], fields[2]
	if len(fields) == 4 {
		l.Detail = fields[3]
	}
	parts := faultField.FindStringSubmatch(fields[1])
	if parts == nil {
		return Line{}, false
	}
	l.Fault, l.Request, l.Then = Fault(parts[2]), parts[4], Fault(parts[5])
	l.Acknowledged = parts[1] != "" || parts[3] == "after"
	switch {
	case l.Then != NoFault && l.Then.strength() == 0:
		return Line{}, false
	case l.Fault == noFault:
		l.Fault = NoFault
	case l.Fault.strength() == 0 && !slices.Contains([]Fault{IOError, JournalLoss, FullDisk}, l.Fault):
		return Line{}, false
	}
	l.Failure = l.normalized()
	return l, l.faultText() == fields[1]
}
