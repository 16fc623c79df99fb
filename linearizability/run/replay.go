package run

import (
	"fmt"
	"slices"
	"strconv"

	"purgelab/internal/cmdline"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

// Flags returns the command-line arguments that select this run, without the seed. It omits defaults
// and, if Vary is set, the settings that the seed chooses. Timeout and Checker do not change what a
// run does, so only the replay commands have them.
func (s *Settings) Flags() []string { return s.flags(nil) }

// flags is Flags, but keeps the defaults of the flags that explicit contains.
func (s *Settings) flags(explicit []string) []string {
	var out []string
	if s.Explore {
		out = append(out, "--explore")
	} else if s.Vary {
		out = append(out, "--vary")
	}
	num := func(name string, v, d int) {
		if s.Vary && (v != 0 || s.fixed(name)) || !s.Vary && (v != d || slices.Contains(explicit, name)) {
			out = append(out, "--"+name, strconv.Itoa(v))
		}
	}
	word := func(name, v, d string) {
		if s.Vary && v != "" || !s.Vary && (v != d || slices.Contains(explicit, name)) {
			out = append(out, "--"+name, v)
		}
	}
	num("replicas", s.Replicas, 3)
	num("partitions", s.Partitions, 1)
	word("design", s.Design, "ordered")
	word("messages", s.Messages, "persisted")
	word("bookmarks", s.Bookmarks, "persisted")
	word("variant", s.Variant, "")
	if s.Vary && !s.Explore && s.Variant == "" && s.fixed("variant") {
		out = append(out, "--variant=")
	}
	word("positions", s.Positions, "tagged")
	if s.Script == nil && s.Workload == "" {
		num("clients", s.Clients, 4)
		num("ops", s.Ops, 300)
	}
	word("workload", s.Workload, "")
	word("faults", s.Faults, string(faults.None))
	word("branches", s.Branches, "")
	word("defect", s.Defect, "")
	word("purge-ack", s.PurgeAck, "applied")
	num("recreate", s.Recreate, 0)
	num("compact-ops", s.CompactOps, 0)
	if s.Hold {
		out = append(out, "--hold")
	} else if s.Vary && s.fixed("hold") || slices.Contains(explicit, "hold") {
		out = append(out, "--hold=false")
	}
	word("tune", s.Tune, "")
	return out
}

// Replay returns the command that reproduces this run.
func (s *Settings) Replay() string { return s.addFlags(s.runLine()).String() }

// ReplayOf returns the command that repeats this run and checks the given property again. The
// property TraceAccepted needs trace validation by TLC, so its command is that of TraceJudge.Replay.
func (s *Settings) ReplayOf(property string) string {
	if property != TraceAccepted {
		return s.Replay()
	}
	return new(TraceJudge).Replay(s)
}

// Replay returns the command that repeats the run s and validates its trace as t does:
// "purgelab sweep --traces" with a single seed.
func (t *TraceJudge) Replay(s *Settings) string {
	line := cmdline.New("sweep").Flag("seeds", fmt.Sprintf("%d..%[1]d", s.Seed)).Flags("--traces")
	return s.addFlags(line).Optional("spec", t.SpecFlag).String()
}

// ReplayOf returns the command that repeats the run and checks the given property again.
func (rec *Record) ReplayOf(property string) string {
	if command, ok := rec.Replays[property]; ok {
		return command
	}
	return rec.Settings.ReplayOf(property)
}

func (s *Settings) runLine() *cmdline.Line {
	return cmdline.New("run").Flag("seed", strconv.FormatUint(s.Seed, 10))
}

// addFlags adds every flag, other than the seed, on which the verdict of the run depends.
func (s *Settings) addFlags(line *cmdline.Line) *cmdline.Line {
	line.Flags(s.flags(s.flagsOfPlan())...)
	if s.Timeout != 0 && s.Timeout != defaultTimeout {
		line.Flag("timeout", s.Timeout.String())
	}
	if s.Checker != check.Checkers[0] {
		line.Optional("checker", s.Checker)
	}
	return line
}

func (r *Result) replayOf(property string) string {
	if property == TraceAccepted && r.traceJudge != nil {
		return r.traceJudge.Replay(&r.Settings)
	}
	return r.Settings.ReplayOf(property)
}

// replay returns the command that reproduces the run's verdict. That command includes trace
// validation only if the verdict comes from trace validation alone.
func (r *Result) replay() string {
	for _, x := range r.Results {
		if x.Verdict == r.Verdict {
			return r.replayOf(x.Property)
		}
	}
	return r.Settings.Replay()
}

// replays returns the value of Record.Replays.
func (r *Result) replays() map[string]string {
	stored := r.Settings
	stored.Plan, stored.Checker = nil, ""
	var out map[string]string
	for _, x := range r.Results {
		if x.Verdict == verdict.Pass {
			continue
		}
		if command := r.replayOf(x.Property); command != stored.ReplayOf(x.Property) {
			if out == nil {
				out = map[string]string{}
			}
			out[x.Property] = command
		}
	}
	return out
}
