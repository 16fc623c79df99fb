package invariant

import (
	"fmt"
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// This file compares the replicas of the metadata plane with planeModel, and their answers with
// their log. Violations are reported for partition 0.

// planeAudit is the state with which Audit checks the metadata plane, the Raft group that records
// partitions and purge requests.
type planeAudit struct {
	model    *planeModel
	log      map[op.Number]loggedCommand
	last     op.Number // the highest op in log
	answered op.Number // the highest op in any answer
	commands map[commandID]*deliveredCommand
	calls    map[uint64]planeCall // by token
	ailing   map[commandID]bool   // seal commands that a partition's reported state ever justified
	changed  []bool               // by replica: its current step has changed a topic
}

// commandID identifies a metadata command. All retries of a command have the same ID.
type commandID struct {
	kind        meta.Kind
	session     op.Session
	sequence    op.Sequence
	partition   op.Partition
	incarnation op.Incarnation
	standing    meta.Standing
}

func idOf(r *meta.Request) commandID {
	id := commandID{kind: r.Kind, session: r.Session, sequence: r.Sequence, partition: r.Partition, incarnation: r.Incarnation}
	if r.Standing != nil {
		id.standing = *r.Standing
	}
	return id
}

type loggedCommand struct {
	id      commandID
	reply   meta.Reply
	changed bool
}

// deliveredCommand tracks the deliveries of one metadata command to replicas, including retries and
// duplicates. Each receiving replica had applied the log at least up to the index in the field known.
type deliveredCommand struct {
	copies
	known op.Number
}

// planeCall is a metadata command that a replica has received. The field answered is the highest
// log index in any reply before then. A read barrier that is answered at a lower index is stale.
type planeCall struct {
	req      *meta.Request
	answered op.Number
}

func (a *Audit) reportPlane(id int, property, check, format string, args ...any) {
	a.c.during = occasion{plane: true}
	defer a.c.leave()
	a.c.report(a.c.parts[0], id, property, check, "the metadata plane "+format, args...)
}

// PlaneAudit returns the part of an Audit that checks the metadata plane. It suits every design.
func (c *Checker) PlaneAudit() *Audit { return &Audit{c: c} }

// planeCommand prints a command of the metadata plane with the incarnations that its client named.
type planeCommand struct{ *meta.Request }

func (r planeCommand) String() string {
	text := fmt.Sprintf("%v command", r.Kind)
	if r.Incarnation != 0 {
		text += fmt.Sprintf(" for incarnation %d of partition %d", r.Incarnation, r.Partition)
	}
	if len(r.Believed) > 0 {
		text += fmt.Sprintf(" with Believed %+v", r.Believed[:min(len(r.Believed), briefResults)])
	}
	return text
}

// PlaneCreated implements sim.Auditor. It starts the model against which the metadata plane is
// checked.
func (a *Audit) PlaneCreated(cfg *meta.Config) {
	a.plane = planeAudit{
		model: newPlaneModel(cfg), log: map[op.Number]loggedCommand{}, commands: map[commandID]*deliveredCommand{},
		calls: map[uint64]planeCall{}, ailing: map[commandID]bool{}, changed: make([]bool, len(cfg.Members)+1),
	}
}

// PlaneInput implements sim.Auditor. It records the command, if any, that a replica of the metadata
// plane receives.
func (a *Audit) PlaneInput(id int, call *meta.Call, m *meta.Machine) {
	s := &a.plane
	if s.changed[id] = false; call == nil {
		return
	}
	s.calls[call.Token] = planeCall{call.Request, s.answered}
	key, applied := idOf(call.Request), m.View().Applied
	if s.commands[key] == nil {
		s.commands[key] = &deliveredCommand{known: applied}
	}
	d := s.commands[key]
	d.accepted, d.known = d.accepted+1, min(d.known, applied)
}

// PlaneExecuted implements sim.Auditor. It compares the result of the metadata command in log entry
// n with the result that the model gives.
func (a *Audit) PlaneExecuted(at int64, id int, n op.Number, r *meta.Request, reply meta.Reply, state *meta.State) {
	s, key := &a.plane, idOf(r)
	a.c.now = at
	if n > s.last {
		// A leader chooses the command's format version from its applied state. If that state was
		// still current, the command must have the effect of version 2 in either format.
		d := s.commands[key]
		want := s.model.execute(n, r, r.Version2() || d != nil && d.known >= s.model.changed)
		s.log[n], s.last = loggedCommand{key, want, s.model.changed == n}, n
		a.checkSeal(id, r, d != nil)
		if !wellFormedCommand(r) || r.Session != 0 && (d == nil || !d.executedAs(n)) {
			a.reportPlane(id, "RetryIdempotent", "plane-executes-refused-command", "has a %v command as op %d that was malformed or refused", r.Kind, n)
		}
	}
	want := s.log[n]
	s.changed[id] = s.changed[id] || want.changed
	switch {
	case want.id != key:
		a.reportPlane(id, "CommittedPrefixSafe", "plane-op-differs",
			"has different commands as op %d: %v here and %v before", n, actual(r.Kind), expected(want.id.kind))
	case !sameCommandReply(&reply, &want.reply):
		got, right := replyDifference(&reply, &want.reply)
		a.reportPlane(id, "HistoryAgreement", "plane-reply-differs",
			"answered op %d, a %v, with %s, but its rules give %s", n, planeCommand{r}, actual(got), expected(right))
	case n == s.last:
		if diff := s.model.difference(state); diff != "" {
			a.reportPlane(id, "HistoryAgreement", "plane-state-differs", "differs from its rules after op %d, a %v: %s", n, planeCommand{r}, diff)
		}
	}
}

// checkSeal checks that a partition is sealed (stopped for recovery from data loss) only with
// cause. The valid causes are a client's request, a lost quorum, and the loss of the replica log
// that an earlier recovery chose as its source.
func (a *Audit) checkSeal(id int, r *meta.Request, asked bool) {
	s := &a.plane
	if r.Kind == meta.SealPartition && !asked && !s.ailing[idOf(r)] {
		a.reportPlane(id, "IncarnationIsolation", "plane-seals-without-cause", "sealed incarnation %d of a partition that could continue", r.Incarnation)
	}
	p := s.model.partition(r.Partition)
	if p != nil && (s.model.lacksQuorum(p) || slices.ContainsFunc(p.Standings, func(x meta.Standing) bool { return x.Baseless })) {
		s.ailing[commandID{kind: meta.SealPartition, partition: p.ID, incarnation: p.Incarnation}] = true
	}
}

// replyDifference describes two replies of the metadata plane by the first partition in which they differ,
// or else as a whole.
func replyDifference(a, b *meta.Reply) (ofA, ofB string) {
	for i := range min(len(a.Results), len(b.Results)) {
		if a.Results[i] != b.Results[i] {
			return fmt.Sprintf("%+v", a.Results[i]), fmt.Sprintf("%+v", b.Results[i])
		}
	}
	return fmt.Sprintf("%+v", brief(*a)), fmt.Sprintf("%+v", brief(*b))
}

// briefResults limits the partitions that a message lists.
const briefResults = 4

// brief shortens a metadata reply about a topic with many partitions.
func brief(r meta.Reply) meta.Reply {
	r.Results = r.Results[:min(len(r.Results), briefResults)]
	return r
}

func sameCommandReply(a, b *meta.Reply) bool {
	return a.Code == b.Code && a.Session == b.Session && slices.Equal(a.Results, b.Results)
}

// PlaneOutput checks the output of a replica of the metadata plane: its replies, and the flag that
// tells its node about topic changes. The flag must be true whenever the replica has changed a
// topic. PlaneOutput implements sim.Auditor.
func (a *Audit) PlaneOutput(at int64, id int, answers []meta.Answer, changed bool) {
	s := &a.plane
	a.c.now = at
	if s.changed[id] && !changed {
		a.reportPlane(id, "PurgeEventuallyApplied", "plane-hides-change", "changed a topic without telling its machine")
	}
	for i := range answers {
		x := &answers[i]
		call, ok := s.calls[x.Token]
		if !ok {
			a.reportPlane(id, "RetryIdempotent", "plane-unrequested-reply", "answered a command that nobody sent")
			continue
		}
		key, logged := idOf(call.req), s.log[x.Op]
		switch code := x.Reply.Code; {
		case code.Retriable():
			if !s.commands[key].refused() {
				a.reportPlane(id, "RetryIdempotent", "plane-refuses-after-effect", "refused a %v command after it took effect", key.kind)
			}
		case code == op.BadRequest && !wellFormedCommand(call.req):
		case key.kind == meta.Barrier:
			if code != op.OK || x.Op < call.answered {
				a.reportPlane(id, "NoHiddenFresh", "plane-stale-barrier",
					"answered a barrier with %v at op %d after it had answered op %d", code, actual(x.Op), expected(call.answered))
			}
		case logged.id != key || !sameCommandReply(&logged.reply, &x.Reply):
			a.reportPlane(id, "RetryIdempotent", "plane-answer-differs",
				"answered a %v command with %+v as op %d, which is a %v command with the reply %+v", key.kind, actual(brief(x.Reply)), x.Op, logged.id.kind, expected(brief(logged.reply)))
		}
		s.answered = max(s.answered, x.Op)
	}
}

// Rest checks that the metadata plane has lost no committed command. It is called once the plane is idle,
// and compares the plane's state with a model that has executed every command that any replica applied.
func (a *Audit) Rest(at int64, state *meta.State) {
	a.c.now = at
	if diff := a.plane.model.difference(state); diff != "" {
		a.reportPlane(wholeCluster, "AckDurable", "plane-loses-command", "differs from its committed commands: %s", diff)
	}
}

// difference describes how the metadata plane's state s differs from the model, or returns "".
func (m *planeModel) difference(s *meta.State) string {
	topics := s.Topics()
	if len(topics) != len(m.topics) || s.NextPartition() != m.partitions || s.Room() != meta.MaxPartitions-m.count(false) {
		return fmt.Sprintf("it has %d topics, next partition %d and room for %d; expected %d, %d and %d",
			len(topics), s.NextPartition(), s.Room(), len(m.topics), m.partitions, meta.MaxPartitions-m.count(false))
	}
	for i, want := range m.topics {
		got := &topics[i]
		if got.Topic != want.Topic || got.Name != want.Name || got.Spec != want.Spec || len(got.Partitions) != len(want.Partitions) {
			return fmt.Sprintf("topic %d is %q with %d partitions; expected topic %d, %q with %d", got.Topic, got.Name, len(got.Partitions), want.Topic, want.Name, len(want.Partitions))
		}
		for j := range want.Partitions {
			if diff := m.partitionDifference(s, &got.Partitions[j], &want.Partitions[j]); diff != "" {
				return diff
			}
		}
	}
	for _, id := range []op.Partition{0, m.partitions - 1, m.partitions} {
		if want := id < m.partitions && m.partition(id) == nil; s.Retired(id) != want {
			return fmt.Sprintf("partition %d is retired: %t; expected %t", id, !want, want)
		}
	}
	for _, x := range m.sessions {
		if reply, ok := s.Outcome(x.id, x.last); !ok || !sameCommandReply(&reply, &x.reply) {
			return fmt.Sprintf("it lacks the reply to sequence %d of session %d", x.last, x.id)
		}
	}
	return ""
}

func (m *planeModel) partitionDifference(s *meta.State, got, want *meta.Partition) string {
	same := got.Topic == want.Topic && got.ID == want.ID && got.Incarnation == want.Incarnation && got.Serial == want.Serial &&
		got.Deleted == want.Deleted && got.First == want.First && got.Source == want.Source && got.Forced == want.Forced && got.Sealed == want.Sealed &&
		len(got.Standings) == len(want.Standings) &&
		!slices.ContainsFunc(want.Standings, func(x meta.Standing) bool { return !slices.Contains(got.Standings, x) }) &&
		sameIntents(got.Intents, want.Intents)
	if !same {
		return fmt.Sprintf("a partition is %+v; expected %+v", *got, *want)
	}
	if want.Standings == nil {
		return ""
	}
	source, safe := s.Choose(got)
	if best, enough := m.choose(want); source != best || safe != enough || s.MajoritySuspect(got) != m.lacksQuorum(want) {
		return fmt.Sprintf("it would continue from %+v (safe: %t, without quorum: %t) given the reports %+v; expected %+v (%t, %t)",
			source, safe, s.MajoritySuspect(got), want.Standings, best, enough, m.lacksQuorum(want))
	}
	return ""
}

// sameIntents reports whether got has all the intents in want, or those from an unconditional one on.
func sameIntents(got, want []meta.Intent) bool {
	if len(got) > 0 && len(got) < len(want) && got[0].Expected == nil {
		want = want[len(want)-len(got):]
	}
	return slices.EqualFunc(got, want, func(a, b meta.Intent) bool {
		return a.Generation == b.Generation && a.Previous == b.Previous && sameCondition(a.Expected, b.Expected)
	})
}
