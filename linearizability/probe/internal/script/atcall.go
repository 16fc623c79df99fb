package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
)

const duringRecovery, afterCall = "during=recovery", "when=after"

// AtCall reports whether the step is a fault at a file system call.
func (s *Step) AtCall() bool { return s.IsFault() && s.Fault().AtCall }

// HasCallFault reports whether a step is a fault at a file system call.
func (s *Script) HasCallFault() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.AtCall() })
}

// hitsRequest reports whether the step is a fault at a call of the request that follows it.
func (s *Step) hitsRequest() bool { return s.AtCall() && !s.Target.Recovery }

// tracesRead reports whether step i is the trace of a request that changes nothing.
func (s *Script) tracesRead(i int) bool {
	return s.Steps[i].hitsRequest() && s.Steps[i].Fault().Traces && s.Steps[i+1].isRead()
}

// Replaces reports whether the fault s ends the active one without a restart in between.
func (s *Step) Replaces(active *Step, nodes int) bool {
	return active != nil && active.AtCall() && !active.Holds() && (s.Fault().Crashes || s.Target.Recovery) && (s.Role == fault.All || nodes == 1)
}

// targetWords returns the arguments of a fault, after its role.
func (s *Step) targetWords() (words []string) {
	t := s.Target
	if t.Kind != "" {
		words = []string{t.Kind, t.Pattern}
	}
	if t.Nth > 1 {
		words = append(words, fmt.Sprint("nth=", t.Nth))
	}
	if t.Failure != "" && t.Failure != powerfs.Failures(t.Kind)[0] {
		words = append(words, "error="+string(t.Failure))
	}
	if t.After {
		words = append(words, afterCall)
	}
	if t.Window > 0 && s.AtCall() {
		words = append(words, "within="+duration(t.Window))
	}
	if t.Recovery {
		words = append(words, duringRecovery)
	}
	if t.State.Rule != powerfs.Unnamed && s.Fault().NamesState {
		words = append(words, stateWord(t.State))
	}
	return words
}

// parseTarget reads what targetWords writes.
func (s *Step) parseTarget(args []string) (err error) {
	f, t := s.Fault(), &s.Target
	hitsCall, kinds := f.AtCall && !f.Traces, slices.Concat(powerfs.CallKinds, powerfs.StoreKinds)
	if f.Holds {
		hitsCall, kinds = len(args) > 0 && !strings.Contains(args[0], "="), append(kinds, powerfs.ReadKinds...)
	} else if f.FailsCall {
		kinds = append(kinds, powerfs.Open, powerfs.Read)
	}
	if hitsCall {
		if len(args) < 2 || !slices.Contains(kinds, args[0]) {
			return fmt.Errorf("%s takes its nodes, one of the calls %v, and a path pattern", s.Verb, kinds)
		}
		t.Selector, args = powerfs.Selector{Kind: args[0], Pattern: args[1], Nth: 1}, args[2:]
		if err := checkPattern(t.Pattern); err != nil {
			return err
		}
	}
	if f.FailsCall {
		t.Failure = powerfs.Failures(t.Kind)[0]
	}
	seen := map[string]bool{}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		switch {
		case seen[name]:
			err = fmt.Errorf("expected %s only once", name)
		case name == "nth" && hitsCall:
			t.Nth, err = count(name, value, math.MaxInt32)
		case name == "within" && f.AtCall:
			t.Window, err = parseDuration(value)
		case name == "error" && f.FailsCall:
			if t.Failure = powerfs.Failure(value); !slices.Contains(powerfs.Failures(t.Kind), t.Failure) {
				err = fmt.Errorf("the errors of %s are %v, not %q", t.Kind, powerfs.Failures(t.Kind), value)
			}
		case changeRules[name] != powerfs.Unnamed && f.NamesState:
			err = s.parseState(name, value)
		case (arg == afterCall || arg == "when=before") && f.Holds && hitsCall:
			t.After = arg == afterCall
		case arg == duringRecovery && f.AtCall && !f.FailsCall && !f.Holds:
			if t.Recovery = true; s.Role != fault.All {
				err = fmt.Errorf("%s needs the nodes %s, because a broker that is down has no leader", arg, fault.All)
			}
		default:
			err = fmt.Errorf("%q has no meaning for %s", arg, s.Verb)
		}
		if seen[name] = true; err != nil {
			return err
		}
	}
	return nil
}

func checkPattern(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil || pattern == "" || path.IsAbs(pattern) {
		return fmt.Errorf("expected a pattern of a path within the data directory, such as log/*.seg, not %q", pattern)
	}
	return nil
}

// Selectors returns a selector for each of the calls that a broker made on a topic. It selects that call
// in another run too, which has another topic and other numbers in its paths.
func Selectors(calls []powerfs.Call, topic string) (selectors []powerfs.Selector) {
	for i, c := range calls {
		s := powerfs.Selector{Kind: c.Kind, Pattern: fault.PatternWithConsumers(strings.ReplaceAll(c.Path, topic, "*"))}
		for _, earlier := range calls[:i+1] {
			if s.Matches(earlier) {
				s.Nth++
			}
		}
		selectors = append(selectors, s)
	}
	return selectors
}

// WithTargetOf returns the script with the target of another script's fault at a call. It returns nil
// unless both have the same such faults.
func (s *Script) WithTargetOf(other *Script) *Script {
	c, others := s.clone(), slices.DeleteFunc(slices.Clone(other.Steps), func(step Step) bool { return !step.AtCall() })
	for i := range c.Steps {
		if step := &c.Steps[i]; step.AtCall() {
			if len(others) == 0 || others[0].Verb != step.Verb || others[0].Target.Recovery != step.Target.Recovery {
				return nil
			}
			step.Target, others = others[0].Target, others[1:]
		}
	}
	if len(others) > 0 || !s.HasCallFault() {
		return nil
	}
	return c
}

// WithSimplerFaults returns the script with the simpler form of each fault that has one.
func (s *Script) WithSimplerFaults() *Script {
	c := s.clone()
	for i := range c.Steps {
		if f := c.Steps[i].Fault(); f != nil && f.Simpler != nil {
			c.Steps[i].Verb = f.Simpler.Verb
		}
	}
	return c
}

// Traced returns the script with a trace of the calls of its last purge. It returns nil if the script has no purge, or
// has a fault at a call already.
func (s *Script) Traced() *Script {
	for i := range slices.Backward(s.Steps) {
		if s.Steps[i].isPurge() && !s.HasCallFault() {
			c := s.clone()
			c.Steps = slices.Insert(c.Steps, i, Step{Verb: fault.TraceCalls.Verb, Role: fault.All})
			return c
		}
	}
	return nil
}

// withPlainFaults returns the script with a fault after each request in place of the fault at one of its calls. The
// new fault is a power loss with the same state if the old one was, and otherwise a kill. It waits for the
// request's last call, so that it does not fail by luck.
func (s *Script) withPlainFaults() *Script {
	c := s.clone()
	c.Steps = nil
	var due []Step // the fault that follows the next requests
	for i, step := range s.Steps {
		if step.ofFault() {
			c.Steps, due = append(c.Steps, due...), nil
		}
		if !step.AtCall() || step.Holds() {
			c.Steps = append(c.Steps, step)
			continue
		}
		due = []Step{{Verb: Wait, Delay: max(step.Target.Window, fault.QuietInTrace)}, {Verb: fault.Kill.Verb, Role: step.Role}}
		if step.Fault().NamesState {
			due[1].Verb, due[1].Target.State = fault.Power.Verb, cmp.Or(step.Target.State, powerfs.State{Rule: powerfs.KeepNone})
		}
		if next := slices.IndexFunc(s.Steps[i+1:], func(later Step) bool { return later.ofFault() }); next >= 0 && s.Steps[i+1+next].IsFault() {
			due = due[:1] // the next fault stops the node anyway
		}
	}
	c.Steps = append(c.Steps, due...)
	return c.repaired(s)
}

// NamesFault reports whether a step names a call, or the state that a power loss leaves.
func (s *Script) NamesFault() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Target != fault.Target{} })
}

// plainerFaults returns the script with ever less plain faults, and last the script itself.
func (s *Script) plainerFaults() []*Script {
	plain := s.hurried().withPlainFaults()
	return []*Script{plain.WithSimplerFaults(), plain, s.WithSimplerFaults().hurried(), s.hurried(), s.WithSimplerFaults(), s}
}

// awaitCall completes the fault at a call that a step has begun.
func (p *play) awaitCall(ctx context.Context, step int) error {
	return p.noteMissedCall(step, p.Nemesis.AwaitCall(ctx, func(ctx context.Context) error { return p.Await(ctx, p.player.Recover) }))
}

// noteMissedCall marks a step as skipped if its error is fault.ErrNoCall, and returns any other error.
func (p *play) noteMissedCall(step int, err error) error {
	if errors.Is(err, fault.ErrNoCall) {
		p.played[step].Skipped = cmp.Or(p.played[step].Skipped, err.Error())
		return nil
	}
	return err
}

// writeBackPause lets a broker make the writes that it defers, which a real write-back would also find.
const writeBackPause = 100 * time.Millisecond

func (p *play) writeBack(ctx context.Context) error {
	p.Nemesis.Idle(ctx, writeBackPause)
	return p.Nemesis.WriteBack(ctx)
}

// afterIOError reports whether a call has failed, and the node has not been restarted since.
func (p *play) afterIOError() bool { return p.fault != nil && p.fault.Fault().FailsCall }

// MissedCall reports whether the broker did not make the call of one of the script's faults.
func MissedCall(played []Played) bool {
	return slices.ContainsFunc(played, func(p Played) bool { return p.Skipped == fault.ErrNoCall.Error() })
}
