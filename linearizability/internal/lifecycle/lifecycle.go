// Package lifecycle splits the history of a topic that is deleted and created into its lives, which the checker then takes
// as separate partitions.
//
// A deletion ends one life, and the next one begins with the topic absent:
//
//	life 1  ──── exists ────┤ deletion ├┄┄ delay ┄┄┤
//	life 2                  ├── absent ──┤ creation ├──── exists, at first empty ────
//
// A history does not say which life served a request near a deletion, nor whether a deletion of unknown outcome took
// effect. Split looks for an answer to both with which every life is linearizable. A pass needs one in which each delay
// ends with the new topic's first append. A failure needs proof that none exists even with a slow broker, whose delay only
// a settled event or the user's bound ends. Everything between is undecided, and so is a search that gives up.
//
//	topic.go      finds the requests that delete and create a topic, and tries the outcomes of the unanswered ones
//	schedule.go   orders these requests, and derives when each life can serve others
//	partition.go  indexes a partition's requests, and finds the replies that are wrong in every life
//	placement.go  narrows down the lives of each reply by its time, payloads and offsets
//	client.go     recognizes the polls of a client that has not found the new topic
//	straggler.go  lets a write of unknown outcome reach a later life
//	search.go     searches for the lives of the remaining replies
//	result.go     builds the lives, and looks for evidence that each delay has ended
package lifecycle

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// never is the time of what does not happen.
const never int64 = operation.Never

// maxCopies limits the additional lives that the requests of a partition may have reached, in total.
const maxCopies = 1 << 18

// ErrTooManyCopies means that a history exceeds maxCopies.
var ErrTooManyCopies = fmt.Errorf("the deletions of topics need more than the limit of %d copies of requests; record fences, or check a shorter history", maxCopies)

// Behaviour is what a kind of broker does around the deletion of a topic.
type Behaviour struct {
	// Lags says that a controller acknowledges a deletion or a creation before the brokers apply it. Clients hide that:
	// they repeat a write, which may thus reach two lives, and report an empty poll for a topic that they cannot find.
	Lags bool
	// AutoCreates says that a request which the history need not record may create the topic.
	AutoCreates bool
}

// History is the input of Split.
type History struct {
	Behaviour
	foreign.Availability
	Ops     []operation.Op
	Rules   broker.Rules
	Excerpt broker.Excerpt
	// TopicOf returns the name of a partition's topic.
	TopicOf func(op.Partition) string
	// Deadline, if not nil, returns the time by which every broker has applied what the controller did by the given time.
	// Unless the user has Promised that, a longer delay only prevents a pass.
	Deadline func(int64) int64
	Promised bool
	// PassOnly spares the search for a slow broker, which never gives a pass. A life that fails then proves nothing.
	PassOnly bool
}

// Life is a partition from one deletion of its topic to the next.
type Life struct {
	Partition op.Partition
	// Ops is the input of the checker, under broker.Rules.Placed. It includes Previous.
	Ops []operation.Op
	// Requests holds each recorded request in one life, and unchanged. The last life has all deletions and creations.
	Requests []*operation.Op
	// Previous and Next are the deletions that begin and end the life, or nil.
	Previous, Next *operation.Op
	// Exists is a time by which the topic has been created, or operation.Never.
	Exists int64
	// MayBeDeleted is the call of a deletion of unknown outcome that may have ended the life, or operation.Never.
	MayBeDeleted int64
	// AutoCreated is set if the life has served requests although no creation of it succeeded.
	AutoCreated bool
	// Late counts the replies to requests that were sent after the acknowledgement of Next. Delay lasts from that
	// acknowledgement to the last such call. It is nil unless the replies have been placed as a pass needs.
	Late  int
	Delay *foreign.Period
	// Outdated counts the polls of consumers that still had their position in a deleted topic.
	Outdated int
	Basis    Basis
	Problem  *Problem
}

// Basis says what it means if a life is not linearizable.
type Basis uint8

const (
	// Certain means that the failure depends on no choice.
	Certain Basis = iota
	// Exhausted means that it depends on a choice, and that every other choice fails too.
	Exhausted
	// Tentative means that it proves nothing.
	Tentative
)

// Problem is a reply that prevents a pass, whatever the checker finds in its life.
type Problem struct {
	Kind  ProblemKind
	Reply *operation.Op
	// Deletion and Creation are the requests that it concerns. Either may be nil.
	Deletion, Creation *operation.Op
	Break              *broker.Break // with Impossible
}

// ProblemKind says what is wrong with a reply. Only Impossible and ServedWhileAbsent are violations.
type ProblemKind uint8

const (
	// Impossible is a poll whose offsets no topic returns.
	Impossible ProblemKind = iota
	// ServedWhileAbsent is a reply of a topic that has been deleted, and not yet created.
	ServedWhileAbsent
	// EndlessDelay is a late reply of the old topic, after which no reply shows the deletion.
	EndlessDelay
	// DoubtfulLoss is a late append that the new topic lacks, and that nothing else ties to the old one.
	DoubtfulLoss
	// LongDelay is a reply that is wrong unless a broker served the old topic after the new one's first append, or the Deadline.
	LongDelay
	// StuckConsumer is a consumer's last poll, which is empty and at its position in a deleted topic.
	StuckConsumer
	// DoubtfulReset is a poll that begins at another offset than it asked for, which only its client's reset explains.
	DoubtfulReset
	// DeniedDeletion is a deletion that did not find the topic in a fault-free period, although the topic then vanished.
	DeniedDeletion
	// SurplusCreation is the successful creation of a topic that existed.
	SurplusCreation
	// UnseenCreation is the refusal to create a deleted topic, of which no reply shows a new life.
	UnseenCreation
	// SearchLimit is a reply that the search could not place within its limits.
	SearchLimit
)

// Split returns, for each partition whose topic is deleted or created, its lives in order. It omits a partition that is
// itself one life, because a recreate-topic is its first operation.
func Split(ctx context.Context, h *History) (map[op.Partition][]*Life, error) {
	lives := map[op.Partition][]*Life{}
	for _, t := range h.topics() {
		found, err := t.split(ctx)
		if err != nil {
			return nil, err
		}
		for _, l := range found {
			lives[l.Partition] = append(lives[l.Partition], l)
		}
	}
	return lives, nil
}

// spread returns the time by which every broker has applied what the controller did by the given time.
func (h *History) spread(time int64, slow bool) int64 {
	if !h.Lags {
		return time
	}
	by := never
	if n, _ := slices.BinarySearch(h.Settled, time); n < len(h.Settled) {
		by = h.Settled[n]
	}
	if h.Deadline != nil && (h.Promised || !slow) {
		by = min(by, h.Deadline(time))
	}
	return by
}

// end returns the time after which a request can no longer reach the broker.
func (h *History) end(o *operation.Op) int64 {
	end := min(o.Return, o.Under().Fence)
	if reply, failed := h.ErrorReplies[o.Line]; failed && !reply.TimedOut() {
		end = min(end, reply.Returned)
	}
	return max(end, o.Call)
}

func succeeded(o *operation.Op) bool {
	return o.Outcome == operation.Answered && o.Answer.Code == op.OK
}

// filter returns the selected operations.
func filter(ops []*operation.Op, selects func(*operation.Op) bool) (selected []*operation.Op) {
	for _, o := range ops {
		if selects(o) {
			selected = append(selected, o)
		}
	}
	return selected
}

// first returns the first selected operation, or nil.
func first(ops []*operation.Op, selects func(*operation.Op) bool) *operation.Op {
	for _, o := range ops {
		if selects(o) {
			return o
		}
	}
	return nil
}

// returnOf returns never if o is nil.
func returnOf(o *operation.Op) int64 {
	if o == nil {
		return never
	}
	return o.Return
}
