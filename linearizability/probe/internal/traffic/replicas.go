package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// shownRecords bounds the messages of one log in the text of a violation.
const shownRecords = 6

// replicaLog holds the messages of one replica, oldest first.
type replicaLog []operation.Record

// compareReplicas waits until all replicas hold the same log. A history cannot show that they do, because
// clients read only one of them. If they still differ after Options.SettleTimeout, it stops the traffic
// with a violation. No fault may be active, and no write in flight.
//
// Each replica enforces retention on its own schedule, so topics with retention are not compared. For a topic that is
// only compacted, see compareKeys.
func (s *settling) compareReplicas(ctx context.Context) error {
	if s.comparesKeys() {
		return s.compareKeys(ctx)
	}
	reader, ok := s.broker.(adapter.ReplicaReading)
	if !ok || s.options.Replicas < 2 || !s.profile.Has(adapter.ReplicaReads) || s.profile.Expires() || s.profile.Contract().AllowsRetention() {
		return nil
	}
	if s.transferred && len(s.violationsSoFar(ctx)) > 0 {
		return nil // the node that caught up has led, and its replies say more than a comparison would
	}
	logs := make([]replicaLog, s.options.Replicas)
	var unread error
	agree := func() (bool, error) {
		for node := range logs {
			if logs[node], unread = s.readReplica(ctx, reader, node); unread != nil {
				unread = s.describe("reading the replica on "+cluster.NodeName(node), unread)
				return false, s.Err()
			}
		}
		if slices.Contains(s.profile.Allow, "undone-cuts") {
			dropUndoneCuts(logs, s.stored, s.recorder.unsureCutoff())
		}
		return !slices.ContainsFunc(logs, func(l replicaLog) bool { return !l.equal(logs[0]) }), nil
	}
	// A node may still be starting. Its time to catch up begins when it answers.
	agreed, limit := false, max(s.options.SettleTimeout, s.profile.ReplicaLag)
	w := s.waitOf(limit)
	err := w.until(ctx, func() (_ bool, err error) {
		agreed, err = agree()
		return unread == nil, err
	})
	if err == nil && unread == nil && !agreed {
		w = s.waitOf(limit)
		err = w.until(ctx, agree)
	}
	if err = cmp.Or(err, unread); err != nil || !w.expired {
		return err
	}
	if err = s.connect(ctx); err == nil {
		_, err = s.readLog(ctx, true)
	}
	if err != nil {
		s.stored = nil
	}
	c := s.profile.Contract()
	v := disagreement(logs, s.stored, c.SequentialRules().Restarts, c.AllowsLatePurges() && !s.generator.lastPurge().IsZero())
	v.Reason += fmt.Sprintf(", after %s without a write", limit)
	s.overdue++
	s.Stop(v)
	return v
}

// AwaitFlush waits until the acknowledged writes survive a stop of all nodes, if the broker needs time for that. No fault may
// be active. Replicas that stay behind are left to compareReplicas.
func (p *Player) AwaitFlush(ctx context.Context) error {
	b, ok := p.broker.(adapter.Flushing)
	if !ok {
		return nil
	}
	return p.waitOf(max(p.options.SettleTimeout, p.profile.ReplicaLag)).until(ctx, func() (bool, error) {
		ctx, cancel := p.period.limit(ctx)
		defer cancel()
		flushed, _ := b.Flushed(ctx) // the reads after the fault record any lasting error
		return flushed, nil
	})
}

// purgesApart reports whether the topic has replicas that may each apply a purge at another time.
func (s *settling) purgesApart() bool {
	return s.options.Replicas > 1 && s.profile.Contract().AllowsLatePurges()
}

// orDisagreement returns a function that calls f. Replicas that have purged apart may refuse to commit
// anything, so that f never gets to compare them. If f has failed for Options.SettleTimeout, the function
// therefore does that. No fault may be active.
func (s *settling) orDisagreement(ctx context.Context, f func() error) func() error {
	begin := time.Now()
	return func() error {
		err := f()
		if err != nil && s.Err() == nil && s.purgesApart() && time.Since(begin) > s.options.SettleTimeout {
			_ = s.compareReplicas(ctx) // a violation stops the traffic, and any other error says less than f's
			err, begin = cmp.Or(s.Err(), err), time.Now()
		}
		return err
	}
}

func (s *settling) readReplica(ctx context.Context, reader adapter.ReplicaReading, node int) (log replicaLog, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = adapter.Guard(func() (err error) {
		log, err = reader.ReadReplica(ctx, node)
		return err
	})
	if _, internal := errors.AsType[*adapter.InternalError](err); internal || errors.Is(err, adapter.ErrProtocol) {
		s.Stop(err)
	}
	if len(log) > 0 && log[0].Payload != "" {
		s.unpad(log)
	}
	s.redactUnsent(log)
	return log, adapter.Redact(err, s.options.Redact)
}

// dropUndoneCuts removes the oldest messages that the clients have read from all logs, if a replica lacks
// them and they lie below cutoff. That replica may have applied a deletion which the cluster then lost.
func dropUndoneCuts(logs []replicaLog, read replicaLog, cutoff int64) {
	cut := 0
	for _, l := range logs {
		if len(l) > 0 {
			cut = max(cut, slices.IndexFunc(read, func(r operation.Record) bool { return sameRecord(r, l[0]) }))
		}
	}
	for node, l := range logs {
		logs[node] = slices.DeleteFunc(l, func(r operation.Record) bool {
			covered := cutoff > 0 && (r.At == nil || r.At.Offset < cutoff)
			return covered && slices.ContainsFunc(read[:cut], func(removed operation.Record) bool { return sameRecord(r, removed) })
		})
	}
}

// disagreement describes logs that are not all equal. It compares them with the one that the clients read,
// because the checker judges that one. restarts says that a purge restarts the positions, and latePurge
// that one may have applied after later appends.
func disagreement(logs []replicaLog, read replicaLog, restarts, latePurge bool) *adapter.Violation {
	reference := slices.IndexFunc(logs, read.equal)
	if reference < 0 || read == nil && latePurge { // the clients have not read the log, or it is still changing
		reference = slices.IndexFunc(logs, func(l replicaLog) bool {
			return !slices.ContainsFunc(logs, func(other replicaLog) bool { return !other.precedes(l, restarts) })
		})
	}
	reference = max(reference, 0)
	good, class, lacking := logs[reference], broker.ReplicaStuck, 0
	for _, l := range logs {
		if l.commonPrefix(good) < len(l) { // a replica is only stuck if it lacks the newest messages, and holds no other
			class = broker.ReplicasDiverged
		}
		if len(l) == 0 && len(good) > 0 {
			lacking++
		}
	}
	// A majority took the acknowledged messages. If it is empty now, it has applied the purge after them.
	if latePurge && 2*lacking > len(logs) {
		class = broker.ReplicasDiverged
	}
	from := len(good)
	for _, l := range logs {
		from = min(from, l.commonPrefix(good))
	}
	var sides []string
	for node, l := range logs {
		sides = append(sides, cluster.NodeName(node)+" holds "+l.excerpt(max(from-1, 0)))
	}
	v := broker.Violation{Class: class}
	return &adapter.Violation{Class: class, Promise: v.Promise(), Reason: string(class) + ": " + strings.Join(sides, "; ")}
}

// name identifies a message by its payload, or else by its position.
func name(r operation.Record) string {
	if r.Payload == "" && r.At != nil {
		return r.At.String()
	}
	return string(r.Payload)
}

func sameRecord(a, b operation.Record) bool {
	return (a.Payload == b.Payload || a.Payload == "" || b.Payload == "") && (a.At == nil || b.At == nil || *a.At == *b.At)
}

func (l replicaLog) equal(other replicaLog) bool { return slices.EqualFunc(l, other, sameRecord) }

func (l replicaLog) commonPrefix(other replicaLog) (n int) {
	for n < min(len(l), len(other)) && sameRecord(l[n], other[n]) {
		n++
	}
	return n
}

// precedes reports whether removals and appends can turn l into the later log, so that a replica which
// holds l may only be behind.
func (l replicaLog) precedes(later replicaLog, restarts bool) bool {
	held := map[string]int{}
	for i, r := range l {
		held[name(r)] = i
	}
	kept, last := 0, -1 // the later log begins with the messages that it has kept
	for i, r := range later {
		at, ok := held[name(r)]
		if ok && (i > kept || at <= last || !sameRecord(l[at], r)) {
			return false
		} else if ok {
			kept, last = kept+1, at
		}
	}
	if len(l) == 0 || kept == len(later) || restarts && kept == 0 {
		return true
	}
	newest, appended := l[len(l)-1].At, later[kept].At
	return newest == nil || appended == nil || newest.Offset < appended.Offset
}

// excerpt lists a few messages with their positions, beginning with the one at an index.
func (l replicaLog) excerpt(from int) string {
	var words []string
	if from > 0 {
		words = append(words, fmt.Sprint(from, " equal messages"))
	}
	for _, r := range l[from:min(from+shownRecords, len(l))] {
		word := excerpt.Value(name(r))
		if r.At != nil && r.Payload != "" {
			word += fmt.Sprint(" at ", r.At.Offset)
		}
		words = append(words, word)
	}
	if more := len(l) - from - shownRecords; more > 0 {
		words = append(words, fmt.Sprint(more, " more"))
	}
	return cmp.Or(strings.Join(words, ", "), "nothing")
}
