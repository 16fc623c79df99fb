package contract

import (
	"fmt"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// A creation that is acknowledged and does nothing leaves only failed requests. An election leaves the same, so they prove
// no violation. They prevent a pass unless the topic serves a request before it is created again.

// unprovenCreation is the rule of creationUnseen, which follows no streak.
var unprovenCreation = &rule{verdict: verdict.Undecided, name: undecided.CreationNotSeen, word: (*progress).wordUnseenCreation}

// creationUnseen finds a request that the broker refused after it had acknowledged the topic's creation, and before the
// topic served any.
func (x *progress) creationUnseen() *finding {
	requests := without(x.ops, (*operation.Op).ManagesTopic)
	if n := slices.IndexFunc(requests, x.served); n >= 0 {
		requests = requests[:n]
	}
	refusals := x.outsideFaults(without(requests, func(o *operation.Op) bool { return !x.mayMeanAbsent(o) }))
	if len(refusals) == 0 || x.simulated() {
		return nil
	}
	topic := x.topicName(x.number)
	var created, refused *operation.Op
	served := false // since the last deletion
	for _, o := range x.all() {
		for ; len(refusals) > 0 && refusals[0].Call < o.Call; refusals = refusals[1:] {
			if created != nil && created.Return < refusals[0].Call {
				refused = refusals[0]
			}
		}
		switch {
		case x.topicName(o.Partition) != topic:
		case o.DeletesTopic():
			created, refused, served = nil, nil, false
		case o.F != operation.CreateTopic || !o.HasAnswer():
			served = served || x.served(o)
		case refused != nil && !served && x.end(refused) < o.Call:
			return &finding{rule: unprovenCreation, failures: []*operation.Op{refused}, faultFree: !x.Undeclared}
		case created == nil:
			created = o
		}
	}
	// If nothing follows, a broker that lags explains the refusal until it has settled.
	if len(refusals) > 0 {
		refused = lastOf(refusals)
	}
	settledBetween := func(settled int64) bool { return created.Return <= settled && settled < refused.Call }
	if created == nil || served || refused == nil || !slices.ContainsFunc(x.Availability.Settled, settledBetween) {
		return nil
	}
	return &finding{rule: unprovenCreation, failures: []*operation.Op{refused}, faultFree: !x.Undeclared}
}

// mayMeanAbsent reports whether the broker refused a valid request in a way that fits an absent topic.
func (x *progress) mayMeanAbsent(o *operation.Op) bool {
	reply := x.ErrorReplies[o.Line]
	refused := o.Outcome == operation.NoEffect || x.errorOf(o) != ""
	return refused && x.mustServe(o) && reply.Cause != foreign.CauseClient && !x.outdated[o] && (!reply.OfKafka() || reply.TopicMissing())
}

func (x *progress) wordUnseenCreation(f *finding) string {
	return fmt.Sprintf("%s failed after an acknowledged create-topic, and no reply shows that this creation took effect", x.quote(f.failures[0]))
}
