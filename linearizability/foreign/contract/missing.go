package contract

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// NotJudged is a guarantee that was not checked, because the history lacks the data or because the
// guarantee was waived.
type NotJudged struct {
	Promise string `json:"promise"`
	Why     string `json:"why"`
}

func (n NotJudged) String() string { return n.Promise + ": " + n.Why }

// given lists the guarantees that are not checked because the user waived them.
func (c *Contract) given() []NotJudged {
	var out []NotJudged
	for _, o := range c.Options {
		if c.allowed[o.Name] {
			out = append(out, NotJudged{o.Name, "allowed: " + o.Says})
		}
	}
	return out
}

// survey notes which optional fields the replies of a history record.
type survey struct {
	positions, generations, timestamps, sequences, purges, records bool
	pollsWithoutMax, purgesWithoutCount, lookUps, pollBounds       bool
	registers                                                      bool
	unchecked, unenforced, noReply                                 int
	// initialEnd is the end of the log when the recording began, if the log was not empty.
	initialEnd *operation.Position
}

func surveyOf(ops []operation.Op) survey {
	var s survey
	for i := range ops {
		o := &ops[i]
		if o.Ask.NoReply && (o.F == operation.Append || o.Ask.Transaction == "") {
			s.noReply++
		}
		if o.Outcome != operation.Answered && o.Outcome != operation.Accepted {
			continue
		}
		at, timestamp := o.Answer.Position, o.Answer.Timestamp
		if records := o.Answer.Records; len(records) > 0 {
			s.records, at, timestamp = true, cmp.Or(at, records[0].At), records[0].Timestamp
		}
		s.positions = s.positions || at != nil
		s.generations = s.generations || at != nil && at.Incarnation != 0
		s.timestamps = s.timestamps || timestamp != nil
		s.sequences = s.sequences || o.Ask.Sequence != nil || o.Ask.DedupID != ""
		s.registers = s.registers || o.F == operation.Register
		s.pollBounds = s.pollBounds || reportsBounds(o)
		s.purges = s.purges || o.Removes()
		s.lookUps = s.lookUps || o.F != operation.Append && o.Ask.Timestamp != nil
		s.pollsWithoutMax = s.pollsWithoutMax || o.F == operation.Poll && o.Ask.Max == nil && len(o.Answer.Records) > 0
		s.purgesWithoutCount = s.purgesWithoutCount || o.F == operation.Purge && o.Answer.Count == nil
	}
	return s
}

// missing lists the guarantees that cannot be checked, because the history lacks the data.
func (c *Contract) missing(s survey, excerpt broker.Excerpt) []NotJudged {
	out := []NotJudged{}
	add := func(applies bool, promise, why string) {
		if applies {
			out = append(out, NotJudged{promise, why})
		}
	}
	log := c.base.Kind == broker.Log
	add(!s.positions && c.base.Kind != broker.Queue, "positions", "no reply has one, so only order and loss are checked")
	add(!s.generations && c.base.Restarts && c.strict, "generations", "no reply has one, so only offsets are checked")
	add(!s.timestamps && (log || s.lookUps), "timestamps", "no reply has one")
	add(s.timestamps && s.lookUps && c.base.Kind == broker.Queue, "look-ups by time", "the contract does not define their result")
	add(!s.sequences && log, "retries", "no request has a sequence number")
	add(s.registers && !c.strict, "sessions", "only the contracts restart and continue define what a register does")
	add(!s.purges, "purge", "no purge was answered")
	add(!s.records, "order and loss", "no poll returned a message")
	add(s.pollsWithoutMax, "complete polls", "a poll that returned messages has no max")
	add(s.pollBounds, "start and end of a successful poll", "only the contract kafka defines them")
	add(s.purgesWithoutCount && !log && !c.base.Cursors, "count of a purge", "a purge has no count")
	add(s.unchecked > 0, "some replies",
		fmt.Sprintf("%d would pass in any state of the broker; record their results, or remove an allowance, to check them", s.unchecked))
	add(s.unenforced > 0, "removal by the limits", fmt.Sprintf("it may be late, and messages beyond them are still stored (%d of the replies)", s.unenforced))
	add(s.noReply > 0, "loss of writes that expect no reply", fmt.Sprintf("nothing promises that they took effect (%d in this history)", s.noReply))
	add(excerpt != broker.Whole, "omitted operations", "the file declares itself an excerpt of a longer history")
	add(s.initialEnd != nil, "earlier messages", fmt.Sprintf("the recording begins on a log that ends at %s", s.initialEnd))
	return out
}

// disproofs lists the violations that show a guarantee to have been checked after all, by replies other
// than those that missing looks for.
var disproofs = map[string][]broker.Class{
	"removal by the limits": {broker.LimitExceeded},
	"positions":             {broker.Gap, broker.PositionReused},
	"timestamps":            {broker.WrongTimestamp, broker.WrongLookup},
	"purge":                 {broker.PurgedReturned, broker.NotPurged, broker.IgnoredDeletion, broker.OldBookmark, broker.WrongCount},
	"order and loss":        {broker.LostAppend, broker.LostWrite, broker.FreshSkipped, broker.ConsumerStuck, broker.WrongOrder},
}

// withoutViolated removes the guarantees that a result reports as violated from a list of unchecked ones.
func withoutViolated(unchecked []NotJudged, results []check.Result) []NotJudged {
	for _, r := range results {
		for _, v := range r.Violations {
			unchecked = slices.DeleteFunc(unchecked, func(n NotJudged) bool { return slices.Contains(disproofs[n.Promise], v.Class) })
		}
	}
	return unchecked
}
