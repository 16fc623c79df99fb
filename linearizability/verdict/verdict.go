// Package verdict defines the three results of a check. A check that did not finish, because of a
// timeout, a missing tool or an interrupt, is Undecided and never Pass.
package verdict

import (
	"cmp"
	"encoding/json"
	"fmt"

	"purgelab/model/undecided"
)

// Verdict is the result of a check: Pass, Fail or Undecided. Use Worst to combine verdicts.
type Verdict uint8

const (
	// Undecided is the zero value, so that a forgotten verdict never passes.
	Undecided Verdict = iota
	Pass
	Fail
)

var names = [...]string{"undecided", "pass", "fail"}

func (v Verdict) String() string { return names[v] }

// Parse returns the verdict whose name, as String prints it, is s.
func Parse(s string) (Verdict, error) {
	for i, n := range names {
		if n == s {
			return Verdict(i), nil
		}
	}
	return 0, fmt.Errorf("verdict %q: expected one of %v", s, names)
}

// ExitCode is 0 for pass, 1 for fail, 2 for undecided.
func (v Verdict) ExitCode() int {
	switch v {
	case Pass:
		return 0
	case Fail:
		return 1
	}
	return 2
}

// Worst returns the worse of two verdicts: Fail is worse than Undecided, and Undecided than Pass.
func Worst(a, b Verdict) Verdict {
	if a == Fail || b == Fail {
		return Fail
	}
	if a == Undecided || b == Undecided {
		return Undecided
	}
	return Pass
}

// MarshalJSON encodes the verdict as its name.
func (v Verdict) MarshalJSON() ([]byte, error) { return json.Marshal(v.String()) }

// UnmarshalJSON decodes a verdict from its name.
func (v *Verdict) UnmarshalJSON(b []byte) error {
	var s string
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	got, err := Parse(s)
	*v = got
	return err
}

// Result is what one check found.
type Result struct {
	Verdict Verdict `json:"verdict"`
	// Property that was checked, or the one that is violated, by its name in
	// spec/Properties.tla where it has one.
	Property string `json:"property"`
	// Reason explains a failure with a small example, or says why a check is undecided. It is
	// empty for a pass.
	Reason string `json:"reason,omitempty"`
	// ReasonName says which kind of reason leaves the check undecided. "purgelab help" explains each.
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	// Shown lists the operations that together show a violation, the decisive one last, if they
	// are known.
	Shown []Shown `json:"shown,omitempty"`
}

// LeftUndecided returns the result of a check that has no verdict.
func LeftUndecided(property string, reason *undecided.Reason) Result {
	return Result{Property: property, Reason: reason.String(), ReasonName: reason.Name()}
}

// Shown is an operation of a history, formatted for people to read.
type Shown struct {
	Line    int    `json:"line"` // history line of the invocation
	Process int    `json:"process"`
	Call    int64  `json:"call"`             // in the history's time unit
	Return  int64  `json:"return,omitempty"` // 0 if it never returned
	Request string `json:"request"`
	Answer  string `json:"answer"`
	// File is set in a merged history. ProcessName, CallTime and ReturnTime hold the file's own text,
	// where that differs from Process, Call and Return.
	File        string `json:"file,omitempty"`
	ProcessName string `json:"process_name,omitempty"`
	CallTime    string `json:"call_time,omitempty"`
	ReturnTime  string `json:"return_time,omitempty"`
}

// Labels formats the columns that identify an operation in a violation report: its line number in the
// history file, its client process, and its call and return times. Names and times appear as they are
// written in that file.
func (s Shown) Labels() (line, process, call, ret string) {
	line, ret = fmt.Sprint(s.Line), "never"
	if s.File != "" {
		line = s.File + ":" + line
	}
	if s.Return > 0 {
		ret = cmp.Or(s.ReturnTime, fmt.Sprint(s.Return))
	}
	return line, cmp.Or(s.ProcessName, fmt.Sprint(s.Process)), cmp.Or(s.CallTime, fmt.Sprint(s.Call)), ret
}

// String prints an operation in one line.
func (s Shown) String() string {
	line, process, call, ret := s.Labels()
	return fmt.Sprintf("line %s, process %s, %s to %s: %s → %s", line, process, call, ret, s.Request, s.Answer)
}

// String prints a result in one line, the reason after it.
func (r Result) String() string {
	s := r.Verdict.String() + " " + r.Property
	if r.Reason != "" {
		s += ": " + r.Reason
	}
	return s
}
