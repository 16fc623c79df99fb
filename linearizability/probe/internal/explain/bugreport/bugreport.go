// Package bugreport writes the files that describe a probe: its result, its failure page, and the report for
// a broker's maintainers.
package bugreport

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// reportTopic stands for the topic's random name in a bug report.
const reportTopic = "test"

// probe is a probe that has ended.
type probe struct{ *Directory }

// failure describes one run that showed a violation, in terms that need no knowledge of purgelab. The failure page
// and the bug report are two renderings of it.
type failure struct {
	probe
	title string
	// violations begins with the one that the steps lead to.
	violations []check.Violation
	// reproduction is nil if the failure was not shrunk.
	reproduction *result.Reproduction
	// steps is empty unless the run played a script.
	steps *adapter.Reproducer
	// decisive is the request that shows the violation, or nil.
	decisive *operation.Op
	sections []report.Section
}

// WriteFiles writes the probe's result as JSON. It also writes its reports, unless WriteReproduction has.
func WriteFiles(p *Directory) error {
	p.Result.Check = probe{p}.checkCommand()
	reportErr := play.UnlessInternal(p.Guard(probe{p}.writeReports)) // first, so that the result has its warning
	p.Result.Warnings = p.Warnings()
	text, err := json.MarshalIndent(p.Result, "", "  ")
	if err == nil {
		err = output.WriteFile(p.Path(result.File), append(text, '\n'))
	}
	return errors.Join(err, reportErr)
}

func (p probe) writeReports() error {
	r := p.Result
	switch {
	case r.Reproduction != nil && r.Reproduction.Report != "":
		return nil
	case r.Verdict != verdict.Fail || len(r.Violations) == 0:
		page := p.page(r.Violations)
		page.Sections = p.logs(false)
		return WritePage(p.Out, page)
	}
	f := p.describe(triage.Worst(r.Violations), nil)
	r.Title, r.BugReport = f.title, p.Path(result.BugFile)
	return f.write(p.Out)
}

// WriteReproduction writes the reports of a shrunk script to dir, and adds them to r. They describe violation v of
// the run shown, which is a replay of that script unless none has failed.
func WriteReproduction(dir string, shown *Directory, v check.Violation, r *result.Reproduction) error {
	f := probe{shown}.describe(v, r)
	if err := f.write(dir); err != nil {
		return err
	}
	r.Title, r.Violations, r.Check, r.Report = f.title, f.violations, f.checkCommand(), filepath.Join(dir, result.BugFile)
	return nil
}

func (f *failure) write(dir string) error {
	return errors.Join(WritePage(dir, f.failurePage()), output.WriteFile(filepath.Join(dir, result.BugFile), f.markdown()))
}

// checkCommand returns "" if the probe has failed in a way that a check of its history would not show.
func (p probe) checkCommand() string {
	if r := p.Result; r.Verdict == verdict.Fail && !slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return len(v.Shown) > 0 }) {
		return ""
	}
	return p.Result.Check
}

func (p probe) describe(v check.Violation, r *result.Reproduction) *failure {
	f := &failure{probe: p, violations: []check.Violation{v}, reproduction: r, steps: &adapter.Reproducer{}}
	for _, other := range p.Result.Violations {
		if !slices.ContainsFunc(f.violations, func(v check.Violation) bool { return v.Class == other.Class }) {
			f.violations = append(f.violations, other)
		}
	}
	titled := &script.Script{Nodes: p.Nodes, Settings: p.Settings}
	if r != nil {
		titled = result.ScriptOf(r)
	} else if p.Script != nil {
		titled = p.Script.Until(p.Played, v)
	}
	f.title = group.Title(v.Class, p.ReadOf(v), titled, r, !p.InSearch)

	cited := p.evidence(v)
	if len(cited) > 0 {
		f.decisive = cited[len(cited)-1]
	}
	if p.Script != nil && p.History != nil {
		f.steps = p.reportSteps(cited)
		if v, ok := errors.AsType[*adapter.Violation](p.Incomplete); ok && v.OfKeys && len(cited) == 0 {
			f.steps.Steps = append(f.steps.Steps, comparison(len(f.steps.Steps)+1))
		}
	}
	f.steps.Attempts = max(titled.Attempts, 1)
	f.steps.Exits = v.Class == broker.NodeFailed && (p.exit() != nil || errors.Is(p.Incomplete, cluster.ErrExited))
	f.sections = f.tables(cited)
	f.sections = append(f.sections, p.logs(v.Class == broker.NodeFailed)...)
	f.sections = append(f.sections, report.Section{Paragraphs: f.remarks()})
	return f
}

func (p probe) operations() []operation.Op {
	if p.History == nil {
		return nil
	}
	return p.History.Foreign
}

// evidence returns the requests that show a violation, the decisive one last.
func (p probe) evidence(v check.Violation) (cited []*operation.Op) {
	if v.Class == broker.NodeFailed {
		if o := p.fatalRequest(); o != nil {
			return []*operation.Op{o}
		}
	}
	ops := p.operations()
	for _, s := range v.Shown {
		if i := slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == s.Line }); i >= 0 {
			cited = append(cited, &ops[i])
		}
	}
	return cited
}

// historyLine matches the mention of a line of the history in a violation's reason.
var historyLine = regexp.MustCompile(`\bline (\d+)\b`)

// harm returns the sentence with which a report begins.
func (f *failure) harm() string {
	stepOf, where := map[string]string{}, "On"
	for _, s := range f.steps.Steps {
		for _, q := range s.Requests {
			if stepOf[fmt.Sprint("line ", q.Line)] = fmt.Sprint("step ", s.Number); q.Op == f.decisive {
				where = fmt.Sprintf("In step %d on", s.Number)
			}
		}
	}
	reason := historyLine.ReplaceAllStringFunc(f.violations[0].Reason, func(line string) string { return cmp.Or(stepOf[line], line) })
	return fmt.Sprintf("%s %s: %s.", where, code(f.Result.Version), code(f.anonymous(reason)))
}

// anonymous removes from a text the names that differ in each run.
func (p probe) anonymous(text string) string {
	return strings.ReplaceAll(withoutClusterDir(text), p.Result.Topic, reportTopic)
}

// remarks says what else the run showed, and how reliably the steps fail.
func (f *failure) remarks() (all []string) {
	add := func(format string, args ...any) { all = append(all, f.anonymous(fmt.Sprintf(format, args...))) }
	add("Guarantee: %s.", f.violations[0].Promise)
	for _, other := range f.violations[1:] {
		add("The same run broke another guarantee (%s): %s.", cmp.Or(string(other.Class), "no class"), other.Promise)
	}
	for _, note := range f.AdapterNotes {
		add("During the run, the client also noted: %s", code(note))
	}
	s, disk := f.Script, f.Result.DiskReplay
	if s != nil && s.Others != nil {
		add("The failure needs %d topics on the broker, all created first. The others send their requests %s these steps; the script lists them.", 1+len(s.Others), s.Order)
	}
	switch r := f.reproduction; {
	case r != nil && r.Reproduced > 0:
		s, disk = result.ScriptOf(r), r.DiskReplay
		add("These steps showed a violation in %d of %d runs, each with a new topic and, unless the broker was already running, new servers.", r.Reproduced, r.Replays)
		add("The directory %s has the history of this run.", code(result.ReplayDir))
	case r != nil:
		add("No replay has repeated this failure, so this report describes the original run.")
	case f.InSearch:
		add("This run was not shrunk, and other topics may have shared its broker.")
	}
	if s != nil && s.Attempts > 1 {
		add("The violation depends on timing, and may need %d runs or more.", s.Attempts)
	}
	if disk != nil {
		add("The violation occurred on the simulated disk, and was %s.", strings.Join(append([]string{excerpt.Message(disk.String())}, disk.Caveats()...), "; "))
	}
	if f.Old != nil {
		add("The baseline is %s. Its replies are those of one replay, whose verdict was %s.", code(f.Old.Result.Version), f.Old.Result.Verdict)
	}
	return all
}
