package explain

import (
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

const (
	// maxFindings is the number of findings beyond which no spare time is spent on their variants.
	maxFindings = 100
	// laterRun is added to a script's number if another run of that script has a directory.
	laterRun = 1_000_000
)

// Scripts explains the outcomes of an exhaustive probe.
type Scripts struct {
	*Explainer
	reducer *reduce.Reducer

	// The lock of the Explainer guards the remaining fields.
	failures map[*reduce.Suspect]*failed
	// open holds the failures that no replay has attributed to a finding, in the order of their arrival.
	open   []*failed
	causes []cause
	// numbers holds those of the directories.
	numbers map[uint64]bool
}

// failed is a script that counts under a finding, together with the scripts that were skipped because of it.
type failed struct {
	decide.Outcome
	number  uint64
	finding *group.Finding
	skipped int
	// kind is equal for failures that are equally worth shrinking.
	kind string
	// family is equal for failures that are shrunk one at a time, because one may explain the others.
	family string
	// dir is nil unless the failure has files.
	dir *bugreport.Directory
	// tested is the number of causes that do not explain it. shrinking is set while it is being shrunk.
	tested    int
	shrinking bool
}

// cause is a pattern under which the failures that contain it may count for a finding.
type cause struct {
	*triage.Failure
	finding *group.Finding
}

// Scripts returns the explainer of the scripts that a reducer can replay.
func (x *Explainer) Scripts(r *reduce.Reducer) *Scripts {
	return &Scripts{Explainer: x, reducer: r, failures: map[*reduce.Suspect]*failed{}, numbers: map[uint64]bool{}}
}

// Add counts a script that has failed, is known, or was skipped for one of those. It replays nothing. A failure that
// resembles no earlier one gets its files at once, and is printed with the command that replays it.
func (x *Scripts) Add(number int, o decide.Outcome) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if o.New == nil {
		return x.addKnown(uint64(number), o)
	}
	if o.Status == outcome.Skipped {
		if culprit := x.failures[o.New]; culprit != nil {
			culprit.skipped++
			culprit.finding.Skipped++
		}
		return nil
	}
	f := &failed{Outcome: o, number: uint64(number), family: fmt.Sprint(o.New.Harm(), o.New.RacingRemovals())}
	x.failures[o.New], x.open = f, append(x.open, f)
	return x.place(f)
}

// place counts an open failure under the finding that it resembles most, or else under its own.
func (x *Scripts) place(f *failed) error {
	s, like := f.New, x.like(f.New.Failure)
	if like != nil {
		x.move(f, like)
		return nil
	}
	err := x.store(f)
	command := f.dir.ReplayCommand(s.Run.Script, f.dir.Path(result.ScriptFile))
	x.findings = append(x.findings, &group.Finding{Failure: *s.Failure, Number: f.number, Reason: s.Violation.Reason, Command: command, Run: s.Run, Recorded: x.recorded(s.Failure)})
	x.move(f, x.findings[len(x.findings)-1])
	if err != nil {
		return err
	}
	err = f.dir.WriteScript(triage.Comments(s.Failure, &result.Reproduction{}) + s.Run.Script.String())
	if f.dir.Terminal {
		command = f.dir.Reveal(command)
	}
	x.reducer.Say("script %d failed: %s\n  replay: %s", f.number, s.Violation.Reason, command)
	return err
}

// move counts a failure under another finding. A finding that is not shrunk ends with its last failure.
func (x *Scripts) move(f *failed, to *group.Finding) {
	to.Count, to.Skipped = to.Count+1, to.Skipped+f.skipped
	if from := f.finding; from != nil {
		if from.Count, from.Skipped = from.Count-1, from.Skipped-f.skipped; from.Count == 0 {
			x.drop(from)
		}
	}
	f.finding, f.kind = to, fmt.Sprint(to.Description(), " like ", f.New.Description())
}

func (x *Scripts) drop(finding *group.Finding) {
	x.findings = slices.DeleteFunc(x.findings, func(other *group.Finding) bool { return other == finding })
}

// store gives a failure its directory.
func (x *Scripts) store(f *failed) (err error) {
	if f.dir == nil {
		f.number, f.dir, err = x.create(f.number, f.New.Run)
	}
	return err
}

func (x *Scripts) create(number uint64, r *play.Recording) (uint64, *bugreport.Directory, error) {
	for x.numbers[number] {
		number += laterRun
	}
	x.numbers[number] = true
	d, err := bugreport.Create(result.ScriptDir(x.reducer.Out, number), r, x.reducer.Output)
	return number, d, err
}

// addKnown counts a script under a known one. The first keeps its files and the known script, so that
// the output can be the next run's --known.
func (x *Scripts) addKnown(number uint64, o decide.Outcome) (err error) {
	findingOf := func(m decide.Match) int {
		return slices.IndexFunc(x.findings, func(f *group.Finding) bool { return f.KnownAs != nil && f.KnownAs[0] == m.As[0].File })
	}
	m := o.Known[max(slices.IndexFunc(o.Known, func(m decide.Match) bool { return findingOf(m) < 0 }), 0)]
	if findingOf(m) < 0 {
		var d *bugreport.Directory
		f := &group.Finding{Failure: *m.Failure, Reason: m.Violation.Reason, KnownAs: files(m.As)}
		f.Script, x.findings = m.As[0].Script, append(x.findings, f)
		if f.Number, d, err = x.create(number, m.Run); err == nil {
			err = d.WriteScript(m.As[0].Text)
		}
	}
	if f := x.findings[findingOf(m)]; o.Status == outcome.Skipped {
		f.Skipped++
	} else {
		f.Count++
	}
	return err
}

// KeepUndecided stores the history and the logs of an undecided script, and returns the number of their directory.
func (x *Scripts) KeepUndecided(number int, o decide.Outcome) (uint64, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	own, d, err := x.create(uint64(number), o.Run)
	d.Result.Conclude(verdict.Undecided, o.Reason)
	if err == nil {
		err = d.WriteScript(triage.Undecided + "\n" + o.Run.Script.String())
	}
	return own, err
}

// Unexamined counts the scripts that are in a group only because they resemble it.
func (x *Scripts) Unexamined() (n int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, f := range x.open {
		if !f.leads() {
			n++
		}
	}
	return n
}

// leads reports whether an open failure counts under its own finding.
func (f *failed) leads() bool { return f.dir != nil && f.finding.Number == f.number }
