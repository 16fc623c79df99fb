package vectors

import (
	"errors"
	"fmt"
	"slices"
)

var kinds = map[string][]Kind{
	PurgeSuite:         {Append, StoreBookmark, DeleteBookmark, Purge},
	DeleteRecordsSuite: {Append, StoreBookmark, DeleteRecords},
}

// Validate checks the order of the case's steps and ops. It does not check the expected values.
func (c *Case) Validate() error {
	if len(c.Steps) < 2 {
		return errors.New("the case has no step after init")
	}
	var previous Action
	var committed Int
	for i, s := range c.Steps {
		if err := s.validate(previous); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
		previous = s.Action
		for _, o := range s.Ops {
			committed++
			if err := o.validate(c.Suite, committed); err != nil {
				return fmt.Errorf("step %d: %w", i, err)
			}
		}
	}
	return nil
}

// successors returns the actions that may follow a, which is empty at the start of a case.
func successors(a Action) []Action {
	switch {
	case a == "":
		return []Action{Init}
	case a.Crashes():
		return []Action{Recover}
	case a == Recover:
		return []Action{Replay, Crash, Install}
	}
	return []Action{Apply, Checkpoint, Install, Crash, CrashDuringApply, CrashDuringInstall}
}

func (s Step) validate(previous Action) error {
	if next := successors(previous); !slices.Contains(next, s.Action) {
		return fmt.Errorf("action %.40q: expected one of %v", s.Action, next)
	}
	fits := len(s.Ops) == 0
	switch s.Action {
	case Apply, CrashDuringApply:
		fits = len(s.Ops) == 1
	case Install, CrashDuringInstall:
		fits = len(s.Ops) > 0
	case Crash:
		fits = true
	}
	if !fits {
		return fmt.Errorf("%s cannot commit %d ops", s.Action, len(s.Ops))
	}
	if s.Action.Crashes() != (len(s.Allowed) == 0) {
		return errors.New("allowed must be empty after a crash, and only then")
	}
	return nil
}

func (o Op) validate(suite string, number Int) error {
	switch {
	case o.Number != number:
		return fmt.Errorf("op %d: expected the number %d", o.Number, number)
	case !slices.Contains(kinds[suite], o.Kind):
		return fmt.Errorf("op %d: kind %.40q: expected one of %v", number, o.Kind, kinds[suite])
	case o.Kind == Append && len(o.Messages) == 0:
		return fmt.Errorf("op %d: an append needs messages", number)
	case o.Generation < 0, o.Kind == Purge && o.Generation == 0:
		return fmt.Errorf("op %d: invalid generation %d", number, o.Generation)
	}
	return nil
}
