package main

import (
	"fmt"
	"strings"

	"purgelab/internal/text"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// vectorsVerdicts converts the driver's verdicts.
var vectorsVerdicts = map[play.Verdict]verdict.Verdict{
	play.VerdictPass:      verdict.Pass,
	play.VerdictFail:      verdict.Fail,
	play.VerdictUndecided: verdict.Undecided,
}

// vectorsJUnit returns a test case for each guarantee, and one for each reason that leaves the run undecided. Whatever
// was not tested, and a waived or known violation, is written as a skipped case. A further case lists the known failures
// that have gone.
func vectorsJUnit(r *explain.Report) []junit.Case {
	var cases []junit.Case
	for _, row := range r.Guarantees {
		c := junit.Case{Name: r.Suite + "/" + string(row.Guarantee), Verdict: verdict.Pass, NotTested: row.Status == play.NotTested || row.Status == play.Undecided}
		if row.Shortest != nil {
			c.Verdict, c.Known = verdict.Fail, row.New == 0
			c.Reason = fmt.Sprintf("%s in %d of %s", row.Status, row.Broken, text.Plural(row.Tested, "case"))
			if row.Status == play.Violated && row.New == 0 {
				c.Reason += "; checked without a new failure"
			}
		}
		for _, k := range r.Kinds {
			if !k.Known && k.Violates(row.Guarantee) {
				c.Output += k.String()
			}
		}
		cases = append(cases, c)
	}
	for _, gap := range r.NotTested {
		cases = append(cases, junit.Case{Name: r.Suite + "/" + gap.Name, NotTested: true, Output: gap.Text})
	}
	if len(r.Gone) > 0 {
		cases = append(cases, junit.Case{Name: r.Suite + "/known-failures-gone", Verdict: verdict.Pass, Output: strings.Join(r.Gone, "\n")})
	}
	for _, reason := range r.Undecided {
		cases = append(cases, junit.Case{Name: r.Suite, Verdict: verdict.Undecided, Reason: reason})
	}
	return cases
}
