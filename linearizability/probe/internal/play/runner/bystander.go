package runner

import (
	"bytes"
	"context"
	"fmt"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
)

// A bystander is a second topic that gets messages before a script, and is read after it. It shows whether the
// script has harmed what the broker's topics share, such as a journal.

// addBystander returns nil unless the script asks for a bystander.
func (t *Target) addBystander(ctx context.Context, of *script.Script) (*Recording, error) {
	if of.Find(script.Bystander) == nil {
		return nil, nil
	}
	topic, err := t.Bystander(ctx)
	if err != nil {
		return nil, err
	}
	s := t.connect(topic, Job{Script: &script.Script{}}, nil)
	if err = s.Begin(ctx); err == nil {
		err = s.Await(ctx, s.Clients.Populate)
	}
	r := s.Finish(ctx, err)
	return r, onBystander(r.Incomplete)
}

// checkBystander reads the bystander of a script that has ended, if it has one. It returns an adapter.Violation if
// that topic breaks its contract.
func (t *Target) checkBystander(ctx context.Context, of *Recording) error {
	if of.Bystander == nil {
		return nil
	}
	lines := bytes.Count(of.Bystander.History, []byte("\n"))
	r := t.resume(ctx, Crash{From: of.Bystander, Lines: lines, Script: &script.Script{}, Events: of.Events, Brief: true}, nil)
	o := r.Judge(ctx)
	if o.Violations = append(o.Violations, of.Bystander.Observed...); len(o.Violations) == 0 {
		return onBystander(o.Err)
	}
	v := triage.Harms(o.Violations)[0]
	return &adapter.Violation{Class: v.Class, Promise: v.Promise, Reason: v.Reason + " (in the history of a second topic, which got no purge)"}
}

func onBystander(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("on the second topic, %w", err)
}
