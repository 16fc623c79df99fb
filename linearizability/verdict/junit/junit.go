// Package junit writes verdicts as JUnit XML, which CI servers display.
package junit

import (
	"encoding/xml"
	"io"
	"time"

	"purgelab/internal/output"
	"purgelab/linearizability/verdict"
)

// Case is the verdict of one check, which becomes one JUnit test case.
type Case struct {
	Name    string
	Verdict verdict.Verdict
	Reason  string // why the verdict is not a pass
	// Known marks a failure that the user expects. It is written as a skipped case.
	Known bool
	// NotTested marks a check that did not run and does not affect the verdict. It is written as a skipped case.
	NotTested bool
	Output    string
	Time      time.Duration
}

type suite struct {
	XMLName  xml.Name   `xml:"testsuite"`
	Name     string     `xml:"name,attr"`
	Tests    int        `xml:"tests,attr"`
	Failures int        `xml:"failures,attr"`
	Errors   int        `xml:"errors,attr"`
	Skipped  int        `xml:"skipped,attr,omitempty"`
	Cases    []testCase `xml:"testcase"`
}

type testCase struct {
	Class   string   `xml:"classname,attr"`
	Name    string   `xml:"name,attr"`
	Seconds float64  `xml:"time,attr"`
	Failure *problem `xml:"failure"`
	Error   *problem `xml:"error"`
	Skipped *problem `xml:"skipped"`
	Output  string   `xml:"system-out,omitempty"`
}

type problem struct {
	Type    string `xml:"type,attr"`
	Message string `xml:"message,attr"`
}

// Kind recognizes the reports of purgelab's commands.
var Kind = output.Beginning("a JUnit report of purgelab", `<\?xml .*\n<testsuites>\s*<testsuite name="purgelab `).
	Commented(output.MarkupComment)

// Write writes the cases as one JUnit test suite. An undecided case is written as an error, because
// CI servers show a skipped one as a success.
func Write(w io.Writer, name string, cases ...Case) error {
	s := suite{Name: name, Tests: len(cases)}
	for _, c := range cases {
		t := testCase{Class: name, Name: c.Name, Seconds: float64(c.Time.Milliseconds()) / 1000, Output: c.Output}
		switch {
		case c.NotTested:
			t.Skipped = &problem{"not tested", "not tested"}
			s.Skipped++
		case c.Verdict == verdict.Pass:
		case c.Verdict == verdict.Fail && c.Known:
			t.Skipped = &problem{"known violation", c.Reason}
			s.Skipped++
		case c.Verdict == verdict.Fail:
			t.Failure = &problem{"violation", c.Reason}
			s.Failures++
		default:
			t.Error = &problem{"undecided", c.Reason}
			s.Errors++
		}
		s.Cases = append(s.Cases, t)
	}
	text, err := xml.MarshalIndent(struct {
		XMLName xml.Name `xml:"testsuites"`
		Suite   suite
	}{Suite: s}, "", "  ")
	if err == nil {
		_, err = io.WriteString(w, xml.Header+string(text)+"\n")
	}
	return err
}
