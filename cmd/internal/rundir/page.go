package rundir

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"purgelab/cmd/internal/effects"
	"purgelab/internal/output"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// Page builds the report of the runs in dirs from their stored verdicts.
func Page(dirs []string) (report.Page, error) {
	p := report.Page{Title: "purgelab: " + text.Plural(len(dirs), "run")}
	total := verdict.Pass
	for _, dir := range dirs {
		r, err := Read(dir)
		if err != nil {
			return p, err
		}
		total = verdict.Worst(total, r.record.Verdict)
		p.Runs = append(p.Runs, r.Section())
		p.Checks = append(p.Checks, r.checks()...)
	}
	if len(p.Runs) == 1 {
		p.Title = "purgelab run: " + p.Runs[0].Name
	}
	p.Verdict = total.String()
	return p, nil
}

// WritePage writes a report atomically, with this build's revision as its footer.
func WritePage(file string, p report.Page) error {
	v := run.Versions()
	p.Footer = fmt.Sprintf("purgelab, revision %s, %s", v["purgelab"], v["go"])
	return output.Write(file, report.Kind, func(w io.Writer) error { return report.Write(w, p) })
}

// name is the title of the run in a report.
func (r *Run) name() string {
	s := r.record.Settings
	name := fmt.Sprintf("seed %d, %s, %s", s.Seed, text.Plural(s.Replicas, "replica"), s.Design)
	if s.CompactOps > 0 {
		name += ", compacted"
	}
	return name
}

// Section builds the run's section of a report.
func (r *Run) Section() report.Run {
	s := r.record.Settings
	out := report.Run{
		Name: r.name(), Verdict: r.record.Verdict.String(), Replay: r.record.Replay, Rejection: r.rejection, Violations: r.violations(),
		Settings: []report.Setting{
			{Name: "seed", Value: fmt.Sprint(s.Seed)}, {Name: "design", Value: s.Design}, {Name: "replicas", Value: fmt.Sprint(s.Replicas)},
			{Name: "partitions", Value: fmt.Sprint(s.Partitions)}, {Name: "clients", Value: fmt.Sprint(s.Clients)},
			{Name: "operations", Value: fmt.Sprint(r.record.Operations)}, {Name: "positions", Value: s.Positions},
			{Name: "faults", Value: s.Faults}, {Name: "digest", Value: r.record.Digest},
		},
		Timeline: report.Timeline{
			Replicas: s.Replicas, Partitions: s.Partitions,
			ReadOperations: r.operations, ReadEvents: r.events, Faults: r.faultIntervals(),
		},
	}
	if s.Branches != "" {
		out.Settings = append(out.Settings, report.Setting{Name: "branches", Value: s.Branches})
	}
	if s.Tune != "" {
		out.Settings = append(out.Settings, report.Setting{Name: "tune", Value: s.Tune})
	}
	if s.Defect != "" {
		out.Settings = append(out.Settings, report.Setting{Name: "defect", Value: s.Defect})
	}
	results := append(r.record.Failures(), r.record.Results...)
	if i := slices.IndexFunc(results, func(x verdict.Result) bool { return x.Verdict != verdict.Pass }); i >= 0 {
		x := results[i]
		out.Property, out.Reason = x.Property, text.Reason(x.Property, x.Reason)
	}
	out.Faults = effects.Counters(r.record.Faults, &r.record.Effects)
	return out
}

// checks returns the run's rows in the table of verdicts. Each kind of check (histories, traces,
// replicas) gets one row if all its properties pass, or else one for each property that does not.
func (r *Run) checks() []report.Check {
	var out []report.Check
	for _, layer := range []string{"histories", "replicas", "traces"} {
		pass, all := 0, 0
		for _, x := range r.record.Results {
			if layerOf(x.Property) != layer {
				continue
			}
			all++
			if x.Verdict == verdict.Pass {
				pass++
				continue
			}
			out = append(out, report.Check{
				Layer: layer, Name: r.name(), Verdict: x.Verdict.String(), Property: x.Property, Detail: text.Reason(x.Property, x.Reason), Replay: r.record.ReplayOf(x.Property),
			})
		}
		if pass == all && all > 0 {
			out = append(out, report.Check{
				Layer: layer, Name: r.name(), Verdict: report.Pass, Detail: fmt.Sprintf("%s, %s", text.Plural(pass, "property"), text.Plural(r.record.Operations, "operation")),
			})
		}
	}
	return out
}

// layerOf returns the group in which a report lists a property: "histories" for linearizability,
// "traces" for trace validation, and "replicas" for all other properties.
func layerOf(property string) string {
	switch property {
	case "Linearizable":
		return "histories"
	case run.TraceAccepted:
		return "traces"
	}
	return "replicas"
}

// faultIntervals returns the time span of each planned fault, for the report's timeline. It omits
// the kinds of fault that never took effect, and crashes, whose actual times come from the trace.
func (r *Run) faultIntervals() []report.Fault {
	var out []report.Fault
	for _, f := range r.plan.Faults {
		if f.Kind.Crashes() || r.record.Faults[f.Kind] == 0 {
			continue
		}
		var targets []string
		for _, id := range f.Replicas {
			if id == 0 {
				targets = append(targets, "the leader")
			} else {
				targets = append(targets, fmt.Sprintf("replica %d", id))
			}
		}
		name := f.Kind.Label()
		if f.OneWay != "" {
			name += ", " + f.OneWay + "bound"
		}
		if len(targets) > 0 {
			name += " (" + strings.Join(targets, ", ") + ")"
		}
		out = append(out, report.Fault{Name: name, From: f.At, To: f.At + f.For})
	}
	return out
}
