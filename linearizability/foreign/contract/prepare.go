package contract

import (
	"cmp"
	"errors"
	"fmt"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Semantics returns the settings of the sequential reference model (package model) that match the
// contract: whether offsets restart or continue after a purge.
func (c *Contract) Semantics() model.Semantics {
	if c.base.Kind == broker.Log && !c.base.Restarts {
		return model.Semantics{Numbering: model.Continue}
	}
	return model.Semantics{}
}

// withProtocol extends r with the checks that apply only to purgelab's own replicas: those of
// client sessions, purge requests and incarnations. It adds them only if the history records the
// data that they need. The user cannot switch these checks off.
func (c *Contract) withProtocol(r broker.Rules, h *History, ops []operation.Op) broker.Rules {
	if !c.strict {
		return r
	}
	native, tagged, refusesNumbers := h.Format == foreign.Purgelab, false, false
	for i := range ops {
		o := &ops[i]
		r.Protocol = r.Protocol || o.F == operation.Register || o.F == operation.NewIncarnation || o.Ask.Incarnation != 0
		r.BeginsEmpty = r.BeginsEmpty || o.F == operation.NewIncarnation
		native = native && o.IsNative()
		tagged = tagged || o.Answer.Position != nil && o.Answer.Position.Incarnation != 0
		refusesNumbers = refusesNumbers || o.Answer.Code == op.StaleSequence || o.Answer.Code == op.SessionExpired
	}
	if native && (r.Protocol || tagged || refusesNumbers) && problem.IsComplete(ops) && !timesIncomplete(ops) {
		r.Protocol, r.BeginsEmpty, r.Complete = true, true, true
	}
	return r
}

// timesIncomplete reports whether a history uses timestamps but lacks one for some message. A
// history uses timestamps if any message has one, or if any request queries by time.
func timesIncomplete(ops []operation.Op) bool {
	var timed, untimed bool
	note := func(t *op.Timestamp) { timed, untimed = timed || t != nil && *t != 0, untimed || t == nil || *t == 0 }
	for i := range ops {
		o := &ops[i]
		a := &o.Answer
		if timed = timed || o.Ask.Timestamp != nil; o.Outcome != operation.Answered || a.Code != op.OK {
			continue
		}
		if o.F == operation.Append || o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp && a.Position != nil {
			note(a.Timestamp)
		}
		for k := range a.Records {
			note(a.Records[k].Timestamp)
		}
	}
	return timed && untimed
}

// Validate returns an error if one of the contract's settings does not suit this kind of contract or
// the history h.
func (c *Contract) Validate(h *History) error {
	_, err := c.rules(h)
	return err
}

// rules returns the rules against which history h is checked: those of the contract, without the
// guarantees that the user waived, and with settings such as retention limits.
func (c *Contract) rules(h *History) (broker.Rules, error) {
	r := c.weakenedRules()
	r.NextOffsetCommits, r.DeliveryLimit = c.commits(h) == NextOffset, *cmp.Or(c.DeliveryLimit, new(DefaultDeliveryLimit))
	r.ReadsEverything = h.Format == foreign.Jepsen
	var err error
	switch {
	case c.NextOffsetCommits && r.Kind != broker.Log:
		err = fmt.Errorf("--commits: %s has no committed offsets", c.Name)
	case c.DeliveryLimit != nil && !r.LimitsDelivery:
		err = errors.New("--delivery-limit needs --semantics rabbitmq --allow delivery-limit")
	default:
		err = c.boundDelays(&r, h)
	}
	if err == nil && c.MaxMarkerDelay != "" {
		r.MarkerDeadline, err = c.after(h, "max_marker_delay", c.MaxMarkerDelay)
	}
	if err == nil {
		if r.Limits, err = c.limits(h); err != nil {
			err = fmt.Errorf("limits: %w", err)
		}
	}
	return r, err
}

// deletionDeadline returns lifecycle.History.Deadline.
func (c *Contract) deletionDeadline(h *History) (func(instant int64) int64, error) {
	switch {
	case !c.deletion.Lags:
		return nil, nil
	case c.MaxPurgeDelay != "":
		return c.after(h, "--max-purge-delay", c.MaxPurgeDelay)
	}
	return c.defaultDelay(h).deadline, nil
}

// after returns a function that adds the value of a setting to a logical time; see foreign.Source.After.
func (c *Contract) after(h *History, setting, value string) (func(instant int64) int64, error) {
	later, err := h.source.After(value, cmp.Or(c.TimeUnit, h.TimeUnit()))
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w", setting, value, err)
	}
	return later, nil
}

// limits returns the topic's retention and redelivery limits, with their durations converted to the
// clock of history h.
func (c *Contract) limits(h *History) (l broker.Limits, err error) {
	l = broker.Limits{
		Messages: int64(c.Limits.Messages), Bytes: int64(c.Limits.Bytes), PerSubject: int(c.Limits.PerSubject), Unacked: int64(c.Limits.Unacked),
		PaddedTo: int64(c.Limits.PaddedTo), MessageOverhead: int64(c.Limits.MessageOverhead), AppendOverhead: int64(c.Limits.AppendOverhead),
	}
	switch removes := c.Limits != (history.Limits{AckWait: c.Limits.AckWait, Unacked: c.Limits.Unacked}); {
	case l.Unacked > 0 && c.id != operation.NATS:
		err = fmt.Errorf("%s has no limit on unacknowledged messages", c.Name)
	case c.Limits.AckWait != "" && c.base.Kind != broker.Stream:
		err = fmt.Errorf("%s has no ack_wait", c.Name)
	case removes && c.base.Kind == broker.Queue:
		err = fmt.Errorf("only a log has those that remove messages; under %s, use --allow retention", c.Name)
	case c.Limits.TombstoneAge != "" && l.PerSubject == 0:
		err = errors.New("tombstone_age needs the limit per_subject")
	case removes && c.allows(retention):
		err = errors.New("the allowance retention excuses every removal, so use one or the other")
	case l.Bytes == 0 && l.PaddedTo+l.MessageOverhead+l.AppendOverhead > 0:
		err = errors.New("padded_to and the overheads need the limit bytes")
	case c.Limits.Age != "":
		l.Aged, err = c.after(h, "age", c.Limits.Age)
	}
	if !c.keepsSegments && (l.BySize() || l.Aged != nil) && c.knowsTimeUnit(h) {
		l.Enforced = c.defaultDelay(h).afterFaults
	}
	if err == nil && c.Limits.TombstoneAge != "" {
		l.TombstonesAged, err = c.after(h, "tombstone_age", c.Limits.TombstoneAge)
	}
	if err == nil && c.Limits.AckWait != "" {
		l.AckDeadline, err = c.after(h, "ack_wait", c.Limits.AckWait)
	}
	if err == nil && c.Limits.AckWait != "" {
		l.AckWaitPassed, err = h.source.Reaches(c.Limits.AckWait, cmp.Or(c.TimeUnit, h.TimeUnit()))
	}
	return l, err
}

// prepare returns the inputs for checking history h: the contract's rules and the history's operations.
// It returns an error if a setting is invalid or the contract does not define one of the operations.
func (c *Contract) prepare(h *History) (broker.Rules, []operation.Op, error) {
	rules, err := c.rules(h)
	if err != nil {
		return rules, nil, err
	}
	for _, r := range h.restrictions {
		if r.Contract != c.id {
			return rules, nil, r.Err
		}
	}
	ops, accepted := h.Operations(), map[string]bool{"": true}
	for i := 0; i < len(ops) && err == nil; i++ {
		cause := c.Accepts(&ops[i])
		if allow := ops[i].Under().Allow; cause == nil && !accepted[allow] {
			cause, accepted[allow] = c.acceptsAllowances(&ops[i]), true
		}
		if cause != nil {
			file, line := h.Locate(ops[i].Line)
			err = &foreign.Error{File: file, Line: line, Column: ops[i].Column, Err: cause}
		}
	}
	if c.id == operation.Kafka && !rules.ShortPolls {
		ops = withSegmentEnds(ops)
	}
	return c.withProtocol(rules, h, ops), ops, err
}
