package script

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
)

// A step that cuts the power may name the state that the disk is left in:
//
//	keep=all              every unsynced change is kept
//	keep=none             every unsynced change is dropped
//	keep=journaled        only what ext4 has committed to its journal is kept
//	keep=unlink:log/*:2   only the change of the second unsynced unlink in log is kept
//	drop=write:start      only that change is dropped
//	tear=write:log/*      only the second half of that write is dropped
//	zero=write:log/*      the file keeps its length, but not the data of that write and later ones
var (
	wholeRules  = map[string]powerfs.Rule{"keep=all": powerfs.KeepAll, "keep=none": powerfs.KeepNone, "keep=journaled": powerfs.KeepJournaled}
	changeRules = map[string]powerfs.Rule{"keep": powerfs.KeepOne, "drop": powerfs.DropOne, "tear": powerfs.TearOne, "zero": powerfs.ZeroOne}
	namedChange = regexp.MustCompile(`^([a-z]+):(.*?)(?::([0-9]+))?$`)
)

func stateWord(s powerfs.State) (word string) {
	for text, rule := range wholeRules {
		if rule == s.Rule {
			return text
		}
	}
	for name, rule := range changeRules {
		if rule == s.Rule {
			word = fmt.Sprintf("%s=%s:%s", name, s.Change.Kind, s.Change.Pattern)
		}
	}
	if s.Change.Nth > 1 {
		word += fmt.Sprint(":", s.Change.Nth)
	}
	return word
}

// parseState reads the two sides of what stateWord writes.
func (s *Step) parseState(name, value string) (err error) {
	state, match := &s.Target.State, namedChange.FindStringSubmatch(value)
	switch whole := wholeRules[name+"="+value]; {
	case state.Rule != powerfs.Unnamed:
		return fmt.Errorf("%s takes only one of keep, drop, tear and zero", s.Verb)
	case whole != powerfs.Unnamed:
		state.Rule = whole
		return nil
	case match == nil || match[1] == powerfs.Fsync || !slices.Contains(powerfs.CallKinds, match[1]):
		return fmt.Errorf("expected keep=none, keep=all, keep=journaled, or a call that changes the disk, as in %s=write:log/*.seg:2, not %q", name, value)
	case changeRules[name] == powerfs.TearOne && match[1] != powerfs.Write:
		return fmt.Errorf("only a write can be torn, not %q", value)
	case changeRules[name] == powerfs.ZeroOne && match[1] != powerfs.Write:
		return fmt.Errorf("only a write can leave zeros, not %q", value)
	}
	*state = powerfs.State{Rule: changeRules[name], Change: powerfs.Selector{Kind: match[1], Pattern: match[2], Nth: 1}}
	if match[3] != "" {
		if state.Change.Nth, err = count("the number after the pattern", match[3], math.MaxInt32); err != nil {
			return err
		}
	}
	return checkPattern(state.Change.Pattern)
}

// NeedsFUSE returns the first step that only the FUSE disk can run, or "".
func (s *Script) NeedsFUSE() string {
	for _, step := range s.Steps {
		if step.IsFault() && step.Fault().NamesState && step.Target.State.NeedsFUSE() {
			return strings.Join([]string{step.Verb, stateWord(step.Target.State)}, " ")
		}
	}
	return ""
}

// Journaled returns the script in which each power loss that drops everything keeps what ext4 has committed. It
// returns nil if there is none.
func (s *Script) Journaled() *Script {
	c := s.clone()
	for i := range c.Steps {
		step := &c.Steps[i]
		if rule := &step.Target.State.Rule; step.IsFault() && step.Fault().NamesState && (*rule == powerfs.KeepNone || *rule == powerfs.Unnamed && s.HasCallFault()) {
			*rule = powerfs.KeepJournaled
		}
	}
	if c.Key() == s.Key() {
		return nil
	}
	return c
}
