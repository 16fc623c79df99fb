package broker

import (
	"cmp"
	"slices"
)

// harms lists the classes of violation by the harm that they show, the worst harm first. The first class of
// a row states the harm itself, and the others are ever weaker signs of it.
var harms = [][]Class{
	{LostAppend, LostWrite, FreshSkipped, ConsumerStuck, WrongStart, WrongEarliest, UnrequestedPurge, Gap, PositionReused, LatestRegressed},
	{PurgedReturned, NotPurged, StartBack, IgnoredDeletion, LimitExceeded},
	{ReplicasDiverged, ReplicaStuck},
}

// variants maps a class to the one that the same wrong reply has in a history without a certain other reply. Whether
// a test records that other reply is a matter of chance, so the two classes have the same harm and rank.
var variants = map[Class]Class{MissedMessage: LostAppend, LateDelivery: ConsumerStuck, StaleStart: IgnoredDeletion}

// minor holds the classes that rank below all others, because no message is affected.
var minor = append([]Class{WrongCount, WrongCounter}, ofGauges...)

// MinorDifference is the class of an answer that differs from that of a protocol's reference implementation only
// in a field on which no client acts. It ranks last.
const MinorDifference Class = "minor protocol difference"

var ofGauges = []Class{WrongAckState, WrongHoles, WrongSize, WrongBoundaryTime}

// OfGauge reports whether c is a wrong gauge in a reply whose count is right.
func (c Class) OfGauge() bool { return slices.Contains(ofGauges, c) }

// OfCounter reports whether c is a wrong number in the reply to a count.
func (c Class) OfCounter() bool { return c != WrongCount && slices.Contains(minor, c) }

// Harm returns the class that states the harm of which c is a sign. That may be c itself.
func (c Class) Harm() Class {
	c = cmp.Or(variants[c], c)
	for _, row := range harms {
		if slices.Contains(row, c) {
			return row[0]
		}
	}
	return c
}

// Includes reports whether other is c, or a weaker sign of the same harm.
func (c Class) Includes(other Class) bool {
	return c.Harm() == other.Harm() && c.Rank() <= other.Rank()
}

// Rank orders the classes, the worst first.
func (c Class) Rank() (rank int) {
	c = cmp.Or(variants[c], c)
	for _, row := range harms {
		if i := slices.Index(row, c); i >= 0 {
			return rank + i
		}
		rank += len(row)
	}
	if c == MinorDifference {
		return rank + 1 + len(minor)
	}
	return rank + 1 + slices.Index(minor, c)
}

// Understates reports whether other states a harm of which c is only a sign, or c is minor and other is not.
// A gauge may only seem wrong because the count beside it is.
func (c Class) Understates(other Class) bool {
	return c != other && (c.Harm() == other || c.OfGauge() && other == WrongCounter || slices.Contains(minor, c) && other != "" && !slices.Contains(minor, other))
}
