package traffic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/broker"
	"purgelab/model/op"
)

const (
	// A node that returns gets catchUpShare times the usual wait to reach the end of the log, because it may still be
	// loading and copying the topics of other scripts.
	catchUpShare = 3
	// Replicas with the same end have nothing more to copy, so they get only this share of the wait to agree.
	agreementShare = 5
)

func (s *settling) comparesKeys() bool {
	_, reads := s.conn.(adapter.KeyReading)
	return reads && s.options.Replicas > 1 && s.profile.Has(adapter.ReplicaReads) && s.profile.RefusesPurges
}

// AwaitReplicas waits until every replica of a compacted topic has all messages, if the probe can tell. Otherwise a
// node that is still starting might miss more than the script says.
func (p *Player) AwaitReplicas(ctx context.Context) error {
	return p.retry(ctx, func() error { return p.period.awaitReplicas(ctx) })
}

// awaitReplicas fails only if a node does not answer. One that stays behind is left to compareKeys.
func (s *settling) awaitReplicas(ctx context.Context) (unread error) {
	if !s.comparesKeys() || len(s.down) > 0 {
		return nil
	}
	logs := make(keyedLogs, s.options.Replicas)
	err := s.waitOf(s.options.SettleTimeout).until(ctx, func() (bool, error) {
		unread = s.readKeys(ctx, logs)
		return unread == nil && logs.endAlike(), s.Err()
	})
	return cmp.Or(err, unread)
}

// compareKeys is compareReplicas for a compacted topic. Each replica cleans its log in its own time, so they may
// hold different messages. They must agree on the value of each key, and on the last stable offset.
func (s *settling) compareKeys(ctx context.Context) error {
	logs, limit := make(keyedLogs, s.options.Replicas), max(s.options.SettleTimeout, s.profile.ReplicaLag)
	var unread error
	await := func(w *wait, condition func() bool) error {
		err := w.until(ctx, func() (bool, error) {
			unread = s.readKeys(ctx, logs)
			return unread == nil && condition(), s.Err()
		})
		return cmp.Or(err, unread)
	}
	if err := await(s.waitOf(catchUpShare*limit), logs.endAlike); err != nil || logs.agree() {
		return err
	}
	if err := await(s.waitOf(limit/agreementShare), logs.agree); err != nil || logs.agree() {
		return err
	}
	if len(s.violationsSoFar(ctx)) > 0 {
		return nil // a wrong reply says more than a comparison would
	}
	v := logs.difference(&s.ledger, s.options.Redact)
	s.Stop(v)
	return v
}

// readKeys begins with the last node, which is the one that a batch stops. While that is starting, the others get no requests.
func (s *settling) readKeys(ctx context.Context, logs keyedLogs) error {
	for node := range slices.Backward(logs) {
		limited, cancel := s.limit(ctx)
		err := adapter.Guard(func() (err error) {
			logs[node], err = s.conn.(adapter.KeyReading).ReadKeys(limited, node)
			return err
		})
		cancel()
		if err != nil {
			return s.describe("reading the replica on "+cluster.NodeName(node), adapter.Redact(err, s.options.Redact))
		}
		for i, r := range logs[node].Records {
			logs[node].Records[i].Name = s.quoteUnsent(r.Name)
		}
	}
	return nil
}

// keyedLogs holds the log of each node.
type keyedLogs []adapter.KeyedLog

// values returns the value of each key that has one.
func values(log adapter.KeyedLog) map[string]op.Payload {
	live := map[string]op.Payload{}
	for _, r := range log.Records {
		if r.Tombstone {
			delete(live, r.Key)
		} else {
			live[r.Key] = r.Name
		}
	}
	return live
}

func (logs keyedLogs) endAlike() bool {
	return !slices.ContainsFunc(logs, func(l adapter.KeyedLog) bool { return l.End != logs[0].End })
}

func (logs keyedLogs) areStableAlike() bool {
	return !slices.ContainsFunc(logs, func(l adapter.KeyedLog) bool { return l.Stable != logs[0].Stable })
}

func (logs keyedLogs) agree() bool {
	return logs.endAlike() && logs.areStableAlike() && len(logs.disputedKeys()) == 0
}

// disputedKeys returns the keys whose values differ, sorted.
func (logs keyedLogs) disputedKeys() []string {
	first, disputed := values(logs[0]), map[string]bool{}
	for _, log := range logs[1:] {
		own := values(log)
		for _, key := range slices.Concat(slices.Collect(maps.Keys(first)), slices.Collect(maps.Keys(own))) {
			if own[key] != first[key] {
				disputed[key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(disputed))
}

// difference describes logs that do not agree. What the script has written gives the difference its class.
func (logs keyedLogs) difference(written *ledger, quoter *secrets.Quoter) *adapter.Violation {
	class, cause := broker.ReplicaStuck, ""
	holds := func(l adapter.KeyedLog) string { return fmt.Sprint("a log that ends at ", l.End) }
	switch {
	case !logs.endAlike():
	case !logs.areStableAlike():
		class, cause = broker.ReaderStuck, fmt.Sprintf("all logs end at %d, but ", logs[0].End)
		holds = func(l adapter.KeyedLog) string { return fmt.Sprint("the last stable offset ", l.Stable) }
	default:
		key := logs.disputedKeys()[0]
		class, cause = logs.classify(key, written)
		holds = func(l adapter.KeyedLog) string {
			return cmp.Or(excerpt.Value(quoter.Text(string(values(l)[key]))), "no value") + " for the key " + excerpt.Value(quoter.Text(key))
		}
	}
	var sides []string
	for node, l := range logs {
		sides = append(sides, cluster.NodeName(node)+" holds "+holds(l))
	}
	v := broker.Violation{Class: class}
	return &adapter.Violation{Class: class, Promise: v.Promise(), Reason: string(class) + ": " + cause + strings.Join(sides, "; "), OfKeys: true}
}

// classify returns the class of a disputed key, and the words that begin its description.
func (logs keyedLogs) classify(key string, written *ledger) (broker.Class, string) {
	for _, log := range logs {
		for _, r := range log.Records {
			if r.Key == key && written.isAborted(r.Name) {
				return broker.UncommittedRead, fmt.Sprintf("%s was aborted, but ", r.Name)
			}
		}
	}
	switch last, known := written.deciding(key, logs[0].Stable); {
	case !known:
	case last.Tombstone && (last.transaction == "" || last.missed):
		return broker.DeletedKey, fmt.Sprintf("the tombstone %s has deleted its key, but ", last.Name)
	case last.Tombstone:
		return broker.HiddenCommit, fmt.Sprintf("all nodes got the tombstone %s, and it was committed, but ", last.Name)
	case !last.missed:
		return broker.HiddenCommit, fmt.Sprintf("all nodes got %s, and it was committed, but ", last.Name)
	}
	return broker.ReplicasDiverged, ""
}
