package probe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

const (
	// A script is confirmed by this many replays on new brokers, or by fewer if a start is slow.
	confirmations, slowConfirmations = 5, 3
	// The search for an initial failing script runs sameClassRounds rounds that require the class of
	// the original violation, and then anyClassRounds rounds that accept any violation.
	sameClassRounds, anyClassRounds = 3, 9
	// replayJobs is the number of replays at a time on a broker that starts quickly and then
	// mostly waits for elections.
	replayJobs = 4
	// replaySettleTimeout bounds the settling of the many replays that only guide the search.
	replaySettleTimeout = 2 * time.Second
)

// Reproduction describes the script that repeats a violation.
type Reproduction struct {
	// Script and Report are the paths of ScriptFile and BugFile. There is no report unless a
	// replay on a new broker showed the violation.
	Script string `json:"script"`
	Report string `json:"report,omitempty"`
	Steps  int    `json:"steps"`
	// Reproduced counts the replays that showed a violation, out of Replays, each on a new broker.
	Reproduced int `json:"reproduced"`
	Replays    int `json:"replays"`
	// DiskReplay is set if those replays lost power on the FUSE disk.
	DiskReplay *DiskReplay `json:"disk_replay,omitempty"`
	// Command replays the script.
	Command string `json:"command"`
	Cause
}

// Cause lists the nodes, settings and steps that a script needs to show a violation.
type Cause struct {
	// Class is the violation's class, or empty if it has none.
	Class string `json:"class"`
	Nodes int    `json:"nodes"`
	// Settings names the settings that differ from their defaults.
	Settings []string `json:"settings,omitempty"`
	// Outline lists the faults and the requests other than appends and reads, in order.
	Outline []string `json:"outline,omitempty"`
	// Purges lists the kinds of purge with the names of their arguments.
	Purges []string `json:"purges,omitempty"`
}

// firstViolation returns the violation whose evidence ends earliest in the history. Later ones may
// be mere consequences of it.
func (r *Result) firstViolation() check.Violation {
	line := func(v check.Violation) int {
		if len(v.Shown) == 0 {
			return math.MaxInt
		}
		return v.Shown[len(v.Shown)-1].Line
	}
	return slices.MinFunc(r.Violations, func(a, b check.Violation) int { return cmp.Compare(line(a), line(b)) })
}

// shows reports whether the result has a violation of the given class. An empty class matches any
// violation.
func (r *Result) shows(class string) bool {
	return slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return class == "" || string(v.Class) == class })
}

// transcript converts the history up to violation v into a script. It also returns the numbers of
// the history lines that v cites.
func (p *probe) transcript(v check.Violation) (_ *script.Script, cited []int) {
	ops, end := p.history.Foreign, int64(math.MaxInt64)
	if len(v.Shown) > 0 {
		end = 0
		for _, s := range v.Shown {
			cited, end = append(cited, s.Line), max(end, s.Call, s.Return)
		}
		decisive := ops[slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == cited[len(cited)-1] })]
		first := decisive.Partition
		if slices.ContainsFunc(ops, func(o operation.Op) bool { return o.F == operation.RecreateTopic && o.Partition == first }) {
			first-- // the deleted topic may have left something behind
		}
		ops = slices.DeleteFunc(slices.Clone(ops), func(o operation.Op) bool { return o.Partition < first || o.Partition > decisive.Partition })
	}
	faults := slices.DeleteFunc(slices.Clone(p.result.Faults), func(f Fault) bool { return f.From < ops[0].Call })
	return &script.Script{
		Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(p.Settings), Without: p.result.Without, Attempts: 1,
		Steps: script.Transcribe(ops, faults, end),
	}, cited
}

// reproduce shrinks the failing workload by replaying it, and writes the script and the report.
func (p *probe) reproduce(ctx context.Context) error {
	p.say("shrinking the workload by replaying it, for at most %s", p.ShrinkTimeout)
	v, replays := p.result.firstViolation(), newReplayer(p)
	defer replays.close()
	var mu sync.Mutex
	class, seen := string(v.Class), map[string]check.Violation{}
	shrinker := script.Shrinker{Jobs: replays.jobs(), FixedNodes: !p.local() || p.external(), Fails: func(ctx context.Context, s *script.Script) bool {
		replayed := replays.shared(ctx, s)
		if replayed == nil || len(replayed.Violations) == 0 {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		seen[s.Key()] = replayed.firstViolation()
		return replayed.shows(class)
	}}
	limited, cancel := context.WithTimeout(ctx, p.ShrinkTimeout)
	defer cancel()
	whole, cited := p.transcript(v)
	s := shrinker.Reproduce(limited, whole, cited, sameClassRounds)
	if s == nil {
		// A fault may destroy different data in each run, which can change the violation's class.
		class = ""
		s = shrinker.Reproduce(limited, whole, cited, anyClassRounds)
	}
	if s == nil {
		p.warn("no replay showed the violation again, so %s holds the whole workload", ScriptFile)
		return p.writeScript(whole, &Reproduction{Cause: causeOf(whole, v)})
	}
	s = shrinker.Shrink(limited, s)
	// One bug can cause several classes of violation. Shrink again, accepting any class and allowing
	// all reads, so that a longer script is not mistaken for a second bug.
	class = ""
	complete := *s
	if complete.Without = nil; len(s.Without) > 0 && shrinker.Fails(ctx, &complete) {
		s = &complete
	}
	s = shrinker.Shrink(limited, s)
	replays.close()
	return p.confirm(ctx, limited, replays, s.Renamed(), seen[s.Key()])
}

// confirm replays script s on freshly started brokers to measure how often it reproduces violation v.
// It then writes the script and the bug report. If some replays miss the violation, it runs a few
// more rounds. The second context is a time limit for starting those extra rounds.
func (p *probe) confirm(ctx, limited context.Context, replays *replayer, s *script.Script, v check.Violation) error {
	r, n := &Reproduction{Cause: causeOf(s, v)}, confirmations
	if p.target.SlowStart {
		n = slowConfirmations
	}
	var report *bugReport
	for round := 0; round == 0 || round < 4 && r.Reproduced < r.Replays && !p.target.SlowStart && limited.Err() == nil; round++ {
		work := func(ctx context.Context, _ int) (*bugReport, error) { return replays.fresh(ctx, s), ctx.Err() }
		_ = batch.Run(ctx, replays.jobs(), batch.Range(n), work, func(_ int, b *bugReport) { // an interrupt leaves the counts so far
			if r.Replays++; b == nil {
				return
			}
			if r.Reproduced++; report == nil || b.violation.Class == v.Class {
				report = b
			}
		})
	}
	if r.Reproduced < r.Replays {
		// At the observed failure rate, this many attempts reproduce the violation about 95% of the
		// time.
		s.Attempts = 3 * r.Replays / max(r.Reproduced, 1)
	}
	if report != nil {
		r.Report, r.Cause = p.path(BugFile), causeOf(s, report.violation)
		p.result.DiskReplay = p.replayOnRealDisk(ctx, s)
		r.DiskReplay = p.result.DiskReplay
	}
	if err := p.writeScript(s, r); err != nil || report == nil {
		return err
	}
	return os.WriteFile(r.Report, report.markdown(s, r, r.DiskReplay), 0o644)
}

func causeOf(s *script.Script, v check.Violation) Cause {
	return Cause{
		Class: string(v.Class), Nodes: s.Nodes, Settings: slices.Sorted(maps.Keys(s.Settings)),
		Outline: s.Outline(), Purges: s.Purges(),
	}
}

func (p *probe) writeScript(s *script.Script, r *Reproduction) error {
	r.Script, r.Steps = p.path(ScriptFile), len(s.Steps)
	r.Command = p.replayCommand(s, r.Script)
	p.result.Reproduction = r
	comment := fmt.Sprintf("# %s on %s: %d of %d replays\n", cmp.Or(r.Class, "a violation"), oneLine(p.result.Version), r.Reproduced, r.Replays)
	return os.WriteFile(r.Script, []byte(comment+s.String()), 0o644)
}
