package broker

import (
	"slices"

	"purgelab/model/operation"
)

// promises are the guarantees of purgelab's own replicas, by the class of their violations.
var promises = map[Class]string{
	LostAppend:        "an acknowledged message stays readable until a request removes it",
	Duplicate:         "an append stores each message once",
	Gap:               "positions are consecutive, and an append wrote each one",
	PositionReused:    "a position holds one message, and a message has one position",
	WrongOrder:        "messages are stored and delivered in the order of their appends",
	StaleRead:         "a reply shows the state at an instant between its call and its return",
	PurgedReturned:    "a message that a purge or a deletion removed is never read again",
	OldBookmark:       "a purge deletes all bookmarks",
	FreshSkipped:      "a consumer continues where it was and skips no message",
	BookmarkRewound:   "a consumer's position is the one last stored, committed or read",
	StartBack:         "the start of the log never falls",
	LatestRegressed:   "the end of the log never falls",
	RetriedTwice:      "a session executes each sequence number once, and a retry gets the first reply",
	Invented:          "a read returns only messages that were appended and that match the request",
	AbortedRead:       "an append that failed stores nothing",
	LostWrite:         "consumers that read past an acknowledged message have read it",
	WrongRefusal:      "a request is refused only for a reason that holds",
	WrongAcceptance:   "a request whose precondition does not hold is refused",
	WrongCount:        "a purge reports the number of messages that it removed",
	WrongTimestamp:    "a message keeps its timestamp, and timestamps that the broker assigns never fall",
	Redelivered:       "a message is delivered again only after it was returned or left unacknowledged",
	IgnoredNak:        "after a confirmed nak, the message is delivered before any new one",
	IgnoredDeletion:   "an acknowledged deletion moves the start to its cutoff",
	WrongLookup:       "a look-up by time finds the first readable message at or after that time",
	UnrequestedPurge:  "a purge request begins one generation, and nothing else begins any",
	MalformedReply:    "a reply has the fields that the contract gives it",
	"":                "every reply is the one that the contract gives at some instant between its call and its return",
	LimitExceeded:     "a stream is within its limits on size when it acknowledges an append",
	DeletedConsumer:   "a deleted consumer gets no message until it is created again",
	DeletedTopic:      "a deleted topic is absent until it is created again",
	NotRedelivered:    "a stored message that is not acknowledged is delivered again after its ack wait",
	KeepsFailing:      "with no fault active, the broker serves a valid request",
	WrongCounter:      "a settled broker reports how many messages it stores, where each consumer is, and how many it has yet to get",
	PartialPurge:      "a purge without a reply removes all its messages or none",
	WrongSize:         "a settled broker reports the sum of the sizes of its stored messages",
	WrongHoles:        "a settled broker reports how many positions between its start and its end hold no message",
	WrongBoundaryTime: "a settled broker reports the timestamps of its oldest and its newest message",
	WrongAckState:     "a settled broker reports which stored messages a consumer has got and not acknowledged",
	WindowExceeded:    "a consumer gets no new message while its unacknowledged messages are at their limit",
	ConsumerStuck:     "a consumer gets the stored messages that follow its position",
	NotPurged:         "an acknowledged purge removes every message that it selects",
	WrongStart:        "a read or a new consumer begins at the message that its request names",
	WrongEarliest:     "the earliest position is the start of the log, and not beyond the oldest readable message",
	MissedMessage:     "a reply accounts for every stored message that its request covers",
	LateDelivery:      "a consumer's poll returns the stored messages that follow its position",
	StaleStart:        "the earliest position is the start of the log, and not below it",
	NodeFailed:        "a node does not exit by itself, shuts down cleanly at SIGTERM, and starts again after that or a kill",
	ReplicasDiverged:  "the replicas of a settled cluster hold the same messages at the same positions",
	ReplicaStuck:      "with no fault active, every replica catches up",
	Oversized:         "a poll returns at most the requested number of messages",
}

// Promise returns the guarantee that a violation of this class breaks in purgelab's own replicas.
// Partition.PromiseOf adapts it to a contract.
func (v *Violation) Promise() string { return promises[v.Class] }

// PromiseOf returns the guarantee that v breaks, as the partition's rules give it.
func (p *Partition) PromiseOf(v *Violation) string {
	cites := func(f string) bool {
		return slices.ContainsFunc(v.Ops, func(i int32) bool { return p.Ops[i].F == f })
	}
	switch c := v.Class; {
	case c == OldBookmark && cites(operation.DeleteTopic):
		return "the deletion of a topic deletes its bookmarks"
	case c == OldBookmark && (cites(operation.RecreateTopic) || !p.Restarts):
		return "a topic that is deleted and created again has no bookmarks"
	case c == RetriedTwice && slices.ContainsFunc(v.Ops, func(i int32) bool { return hasDedupID(&p.Ops[i]) }):
		return "a retry stores nothing and gets the first position, unless its message was removed and a fault has occurred"
	case c == LostAppend && p.Kind == Queue:
		return "an acknowledged message stays ready until it is delivered or removed"
	case c == LostAppend && p.Retention:
		return "an acknowledged message stays readable until a request removes it, or retention removes it with all older ones"
	case c == LostAppend && p.Limits.isSet():
		return "an acknowledged message stays readable until a request or a limit of the topic removes it"
	case c == PurgedReturned && p.Cursors:
		return "a subscription never gets a message that was cleared from its backlog, and a removed message is never read again"
	case c == PurgedReturned && p.Kind == Queue:
		return "a message that was ready during a purge is never delivered"
	case c == PurgedReturned && (p.Retention || p.Limits.isSet()):
		return "a message that a request or retention removed is never read again"
	case c == Gap && p.Holes:
		return "positions rise, and an append wrote each message"
	case c == StartBack && p.Restarts:
		return "the start of the log falls only through a purge"
	case c == LatestRegressed && p.Restarts:
		return "the end of the log falls only through a purge"
	case c == WrongTimestamp && p.ProducerTime:
		return "a message keeps its timestamp"
	case c == Redelivered && p.AlwaysAdvances:
		return "a consumer gets each message once"
	case c == Redelivered && p.Kind == Queue:
		return "a message is delivered again only after it was returned"
	case c == Redelivered && p.Limits.AckDeadline != nil:
		return "a message is delivered again only after it was returned, or left unacknowledged for its ack wait"
	case c == IgnoredDeletion && p.Kind == Stream:
		return "the stream starts at its oldest message that was not removed"
	case c == UnrequestedPurge && !p.Restarts:
		return "the generation never changes"
	}
	return v.Promise()
}
