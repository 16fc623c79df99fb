package contract

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/lifecycle"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// This file adds what package lifecycle has found to the results, and puts it into words.

// addLifecycle completes the result of a partition that is one life of a topic.
func (h *History) addLifecycle(r *check.Result) {
	life := h.lives[r.Partition]
	if life == nil {
		return
	}
	switch {
	case r.Verdict != verdict.Fail:
	case h.endsTransaction(r.Line): // a coordinator answers that, whatever has become of the topic
	case life.Basis == lifecycle.Tentative:
		file, line := h.Locate(r.Line)
		leaveUndecided(r, check.Property, undecided.ReplyNotPlaced.Because("the reply at %s:%d could not be placed before or after the topic's deletions, and the search has not ruled out every timing; "+
			"record a fence after a deletion of unknown outcome, and a settled event after each", file, line))
	case life.Basis == lifecycle.Exhausted:
		for n := range r.Violations {
			r.Violations[n].Reason += "; no other timing of the topic's deletion explains the replies"
		}
	}
	switch p := life.Problem; {
	case p == nil:
	case p.Kind == lifecycle.Impossible:
		r.Checker, r.Evidence, r.Order = linearize.Rules, nil, nil
		r.Add(impossiblePoll(p))
	case p.Kind == lifecycle.ServedWhileAbsent:
		r.Checker, r.Evidence, r.Order = linearize.Rules, nil, nil
		r.Add(h.servedWhileAbsent(p))
	case r.Verdict == verdict.Pass, r.Verdict == verdict.Undecided && (p.Kind == lifecycle.LongDelay || p.Kind == lifecycle.StuckConsumer):
		leaveUndecided(r, check.Property, h.wordProblem(p))
	}
}

func (h *History) endsTransaction(line int) bool {
	return slices.ContainsFunc(h.Foreign, func(o operation.Op) bool { return o.Line == line && o.F == operation.EndTransaction })
}

// leaveUndecided replaces the verdict of a result, and drops what supported it.
func leaveUndecided(r *check.Result, property string, reason *undecided.Reason) {
	*r = check.Result{
		Result:    verdict.LeftUndecided(property, reason),
		Partition: r.Partition, Operations: r.Operations, Unknown: r.Unknown, Steps: r.Steps, Replies: r.Replies,
	}
}

func impossiblePoll(p *lifecycle.Problem) check.Violation {
	class := broker.Gap
	if p.Break.Got < p.Break.Want {
		class = broker.WrongOrder
	}
	v := newViolation(class, fmt.Sprintf("the poll returned offset %d in place of offset %d, which is wrong before and after any deletion of the topic",
		p.Break.Got, p.Break.Want))
	v.Shown = append(v.Shown, check.Show(p.Reply))
	return v
}

// noteSurvivingCommits says of each commit that has outlived its topic what Kafka promises.
func (c *Contract) noteSurvivingCommits(r *check.Result, life *lifecycle.Life) {
	for n, v := range r.Violations {
		if c.id == operation.Kafka && life != nil && life.Previous != nil && v.Class == broker.OldBookmark {
			r.Violations[n].Reason += "; Kafka only tries to remove a deleted topic's offsets, and a coordinator that is still loading " +
				`logs "Could not delete offsets for deleted topics"`
		}
	}
}

func (h *History) servedWhileAbsent(p *lifecycle.Problem) check.Violation {
	v := newViolation(broker.DeletedTopic, fmt.Sprintf("the reply to %q shows the topic after its deletion had been applied, and before it was created again", p.Reply.DescribeRequest()))
	for _, o := range []*operation.Op{p.Deletion, p.Creation, p.Reply} {
		if o != nil {
			v.Shown = append(v.Shown, showWithError(o, h.errorText(o)))
		}
	}
	return v
}

// newViolation returns a violation that no search has found. The caller adds the operations.
func newViolation(class broker.Class, note string) check.Violation {
	return check.Violation{Class: class, Promise: (&broker.Violation{Class: class}).Promise(), Reason: fmt.Sprintf("%s: %s", class, note)}
}

func (h *History) wordProblem(p *lifecycle.Problem) *undecided.Reason {
	const remedy = "record a settled event after the deletion"
	switch reply := h.quote(p.Reply); p.Kind {
	case lifecycle.EndlessDelay:
		return undecided.DeletionNotSeen.Because("the old topic served %s after %s, and no later reply shows that this was only a delay; %s, and repeat the request",
			reply, h.quote(p.Deletion), remedy)
	case lifecycle.DoubtfulLoss:
		return undecided.DoubtfulLoss.Because("%s was acknowledged after %s, and either reached the deleted topic or was lost; %s", reply, h.quote(cmp.Or(p.Creation, p.Deletion)), remedy)
	case lifecycle.LongDelay:
		return undecided.ServedLate.Because("the reply to %s is wrong unless a slow broker still served the old topic long after %s; %s, or set --max-purge-delay or --time-unit",
			reply, h.quote(p.Deletion), remedy)
	case lifecycle.StuckConsumer:
		return undecided.StuckConsumer.Because("the last poll of a consumer, %s, is empty and at a position from before %s, so the consumer may be stuck; "+
			"poll until it reads the new topic", reply, h.quote(p.Deletion))
	case lifecycle.DoubtfulReset:
		return undecided.DoubtfulReset.Because("%s began at another offset, which is wrong unless the consumer reset its position after %s; "+
			"record the offset to which it was reset", reply, h.quote(p.Deletion))
	case lifecycle.DeniedDeletion:
		return undecided.DeniedDeletion.Because("%s did not find the topic, which then vanished; with no fault active, only a change of controller explains that, "+
			"so record one as a fault", reply)
	case lifecycle.SurplusCreation:
		return undecided.SurplusCreation.Because("%s succeeded although the topic existed; record the deletion that preceded it, or its code", reply)
	case lifecycle.UnseenCreation:
		return undecided.DeletionNotSeen.Because("%s found the topic after %s, and no reply shows a new topic, so the deletion may have had no effect; append to the topic afterwards",
			reply, h.quote(p.Deletion))
	default:
		return undecided.ReplyNotPlaced.Because("the reply to %s could not be placed before or after %s within the limits of the search; %s", reply, h.quote(p.Deletion), remedy)
	}
}

// readingsOfLives tells the user what the check has assumed about the deletions.
func (h *History) readingsOfLives() (readings []string) {
	late, outdated, autoCreated := 0, 0, map[*operation.Op]bool{}
	for _, life := range h.lives {
		late, outdated = late+life.Late, outdated+life.Outdated
		if life.AutoCreated {
			autoCreated[life.Previous] = true
		}
	}
	if len(h.lifeNames) > 0 {
		readings = append(readings, "what follows each deletion of a topic as a new partition, whose name ends with #2, #3 and so on")
	}
	if late > 0 {
		readings = append(readings, fmt.Sprintf("%d of the replies as those of a broker that had not yet applied an acknowledged deletion", late))
	}
	if outdated > 0 {
		readings = append(readings, fmt.Sprintf("%d of the polls as those of a consumer that still had its position in a deleted topic", outdated))
	}
	if len(autoCreated) > 0 {
		readings = append(readings, fmt.Sprintf("the topic as created automatically, or by a request without a reply, after %d of the deletions", len(autoCreated)))
	}
	return readings
}

// readingOfDelay states the longest delay of a deletion that the check has assumed.
func (c *Contract) readingOfDelay(h *History) []string {
	longest, unit, assumed := 0.0, cmp.Or(c.TimeUnit, h.TimeUnit()), false
	for _, life := range h.lives {
		if life.Next == nil || life.Next.F != operation.DeleteTopic {
			continue
		}
		if life.Delay == nil { // the history does not pass
			return nil
		}
		elapsed, seconds := h.source.Elapsed(life.Delay.From, life.Delay.To)
		longest, assumed = max(longest, elapsed), true
		if seconds {
			unit = "s"
		}
	}
	text := "the longest delay of a deletion as " + strconv.FormatFloat(math.Round(longest*1e9)/1e9, 'f', -1, 64)
	switch {
	case !assumed || !c.deletion.Lags:
		return nil
	case longest == 0:
		return []string{text}
	case unit == "" && c.MaxPurgeDelay == "":
		return []string{text + " in the history's unit of time"}
	}
	return []string{fmt.Sprintf("%s%s; --max-purge-delay is %s", text, unit, cmp.Or(c.MaxPurgeDelay, DefaultDeletionDelay))}
}
