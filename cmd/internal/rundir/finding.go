package rundir

import (
	"fmt"
	"regexp"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/invariant"
)

// maxClause is the number of characters of a violation's own text that a headline has room for.
const maxClause = 160

// predicate matches the text of a violation that begins with a verb, whose subject is the replica.
var predicate = regexp.MustCompile(`^(would|lost|has|is|sent|[a-z]+ed)( |:|$)`)

// unclosedRemark matches the beginning of a remark in parentheses whose end has been cut off.
var unclosedRemark = regexp.MustCompile(` \([^)]*$`)

// Headline returns the sentence with which the page of a sweep's run states its failure. Without the run's directory, the
// sentence names no lost write, and a history's violation is given by its reason. So is a run that is undecided.
func Headline(f *run.Failure) string {
	if f.Dir != "" {
		if r, err := Read(f.Dir); err == nil {
			for _, v := range r.violations() {
				if v.Property == f.Property {
					return report.Headline(v)
				}
			}
		}
	}
	v := report.Violation{Property: f.Property, Reason: text.Reason(f.Property, f.Reason)}
	v.Finding = finding(&v, f.Violation)
	return report.Headline(v)
}

// finding says in one clause what was lost or returned. seen is nil unless an invariant has shown the violation.
func finding(v *report.Violation, seen *invariant.Violation) string {
	if seen == nil {
		if len(v.Shown) == 0 {
			return ""
		}
		last := v.Shown[len(v.Shown)-1]
		return fmt.Sprintf("“%s” returned “%s”", excerpt.Head(last.Request, maxClause/2), excerpt.Head(last.Answer, maxClause/2))
	}
	what := strings.TrimPrefix(strings.TrimPrefix(seen.Text, "after "+seen.Trial+" at this point: "), "it ")
	if before, _, found := strings.Cut(what, seen.Error); found && before != "" {
		what = before
	} else if cause, own := strings.CutPrefix(what, fmt.Sprintf("replica %d: ", seen.Replica)); own && v.Lost == nil {
		what = "stopped: " + cause
	} else if own { // the lost write says more than the error
		what = "stopped"
	} else if seen.Error != "" { // the text is the error itself, whose causes follow a colon
		what, _, _ = strings.Cut(what, ": ")
	}
	what, _, _ = strings.Cut(what, "\n")
	what, _, _ = strings.Cut(what, "; ")
	what = unclosedRemark.ReplaceAllString(what, "")
	what = excerpt.Head(strings.TrimRight(what, ":,( "), maxClause)
	switch {
	case what == "":
		return ""
	case seen.Final || seen.Replica == 0:
	case predicate.MatchString(what):
		what = fmt.Sprintf("replica %d %s", seen.Replica, what)
	default:
		what = fmt.Sprintf("on replica %d, %s", seen.Replica, what)
	}
	switch {
	case v.Lost != nil && seen.Error != "": // the error is too long, and the write says more
		what, _, _ = strings.Cut(what, ", although ")
		return what + ", because its disk had lost " + v.Lost.Writes[0].Text
	case seen.Trial != "":
		return "after " + seen.Trial + ", " + what
	}
	return what
}
