package host

import (
	"iter"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Supervisor tells its caller what to do to keep one replica in line with the cluster metadata. It
// decides when to stop the replica, when to replace it with the next incarnation, and which intents
// to pass to it. The server and every simulated cluster use it. Create a new one whenever the
// replica is opened.
//
// Each method takes the partition's entry in the local machine's copy of the metadata.
type Supervisor struct {
	// Incarnation is the one that the replica runs, or ran last; 0 before the first boot.
	Incarnation op.Incarnation

	sealed bool          // Seal has returned true
	intent op.Generation // the last one that NewIntents has returned
}

// Outdated reports whether the replica must be replaced by one of a later incarnation.
func (s *Supervisor) Outdated(p *meta.Partition) bool { return p.Incarnation > s.Incarnation }

// Seal reports whether the caller must now stop the running replica for good, because the metadata
// plane is about to replace its incarnation. It does not stop the replica itself: the caller sends
// Input.Seal. It returns true at most once.
func (s *Supervisor) Seal(p *meta.Partition) bool {
	if s.sealed || !p.Sealed || p.Incarnation != s.Incarnation {
		return false
	}
	s.sealed = true
	return true
}

// NewIntents returns the committed purge requests (intents) that the running replica has not been
// given yet.
func (s *Supervisor) NewIntents(p *meta.Partition) []replica.Intent {
	var list []replica.Intent
	given := len(p.Intents)
	for given > 0 && p.Intents[given-1].Generation > s.intent {
		given--
	}
	for _, in := range p.Intents[given:] {
		list, s.intent = append(list, replica.Intent(in)), in.Generation
	}
	return list
}

// HasBase reports whether a replica has finished copying the log that it inherits from the previous
// incarnation, and has not been stopped for the next one (sealed). Only then may the directories of
// earlier incarnations be removed.
func HasBase(v *replica.View) bool { return !v.Copying && !v.Sealed }

// RejoinsAfterCorruption reports whether a replica that stopped on corrupt data is reopened as a new
// member of its Raft group. That needs peers that can restore its data, or a durability policy that
// allows the loss. It never happens in the reset-record design, in which each replica purges on its own.
func RejoinsAfterCorruption(d replica.Design, p replica.Policy, replicas int) bool {
	return d != replica.ResetRecord && (replicas > 1 || p != replica.Policy{})
}

// Lineage tracks the incarnations of a partition for a driver that records a client history. Every
// machine reports each end and start of an incarnation, at different times; Lineage filters out the
// repeats.
type Lineage struct {
	First op.Incarnation // the partition's first incarnation; 0 if not known yet
	Ended op.Incarnation // the latest that was sealed or replaced
	Begun op.Incarnation // the latest that some replica has started from a base
}

// NewlyEnded yields the incarnations that have ended since the last call, according to the
// partition's metadata p.
func (l *Lineage) NewlyEnded(p *meta.Partition) iter.Seq[op.Incarnation] {
	return func(yield func(op.Incarnation) bool) {
		l.First, l.Ended = p.First, max(l.Ended, p.First-1)
		for l.Ended < Ending(p) {
			l.Ended++
			if !yield(l.Ended) {
				return
			}
		}
	}
}

// Begin reports whether trace event e is the first NewIncarnation event that any replica has emitted
// for that incarnation, and records it if so.
func (l *Lineage) Begin(e *observe.Event) bool {
	i := op.Incarnation(e.Count)
	if e.Action != observe.NewIncarnation || i <= l.Begun {
		return false
	}
	l.Begun = i
	return true
}
