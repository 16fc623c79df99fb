package decide

import (
	"context"
	"fmt"

	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/broker"
	"purgelab/model/undecided"
)

// failureReplays is how often a node's failure may miss on new servers before it counts as not repeated. A script with
// several attempts needs a race, and gets that many replays for each attempt.
const failureReplays = 3

const notReplayed = "the probe ended before it could replay the node's failure"

var alone = play.Conditions{Placement: play.Alone}

// judgeEnding returns the run of an inquiry, in which a node's failure or a missing reply may have become a violation.
func (j *Judge) judgeEnding(ctx context.Context, q *inquiry) *play.Recording {
	r := q.Recording
	switch {
	case q.SharedFailure:
	case r.LostNode() || r.RefusedToStart && j.Baseline != "":
		if doubt := j.doubtNodeFailure(ctx, r, q.Recurred); doubt != "" {
			q.doubt = undecided.NodeFailureDoubt.Because("%s; %s", q.ending(), doubt)
		}
		// A failure that is rare, or needs no request, may still be a regression.
		if blamed := j.Blamed(r, broker.NodeFailed); blamed != r && (q.doubt == nil || j.Baseline != "") {
			return blamed
		}
		q.unclear = q.doubt
	case (r.Alone || r.Unexplained) && ctx.Err() == nil:
		// Most timeouts come from a busy machine, and one replay costs far less than a comparison.
		if blamed := j.Blamed(r, play.NoReply); blamed != r {
			if q.unclear = q.ending(); j.Play(ctx, alone, r.Script)[0].Unanswered() != nil {
				return blamed
			}
		}
	}
	return r
}

// doubtNodeFailure returns "" if the failure of a run's node repeats on new servers, while the same faults
// without any request do no harm. Otherwise it says why the broker may not be to blame.
func (j *Judge) doubtNodeFailure(ctx context.Context, r *play.Recording, recurred bool) string {
	v, s := r.NodeFailure(), r.Script
	if v == nil {
		return "a fault may excuse that"
	} else if s == nil {
		s, _ = reduce.Transcript(r, *v)
	}
	j.Say("%s; replaying that on new servers", v.Reason)
	empty := s.Keep(func(i int) bool { // without a write-back, the topic's creation is a request under test
		return !s.Steps[i].IsRequest() && s.Steps[i].Verb != script.Case && s.Steps[i].Verb != script.NoWriteBack
	})
	empty.Others, empty.Order = nil, ""
	control := j.Play(ctx, alone, empty)[0]
	works := control.Incomplete == nil && control.NodeFailure() == nil
	replays := failureReplays * max(s.Attempts, 1)
	for n := 0; works && !recurred && n < replays; n++ {
		recurred = j.Play(ctx, alone, s)[0].NodeFailure() != nil
	}
	switch {
	case ctx.Err() != nil:
		return notReplayed
	case !works:
		return "the broker also fails without the script's requests, so its command or the machine may be to blame"
	case !recurred:
		return fmt.Sprintf("the node's failure did not repeat in %d replays on new servers", replays)
	}
	return ""
}

// decideTogether judges a node's failure that no part of its batch repeats. It plays all those scripts as one.
func (j *Judge) decideTogether(ctx context.Context, witness *play.Recording) (o Outcome) {
	const rounds = 2
	var scripts []*script.Script
	for _, order := range []script.Order{script.After, script.Before, script.During} {
		scripts = append(scripts, script.Together(order, append([]*script.Script{witness.Script}, witness.Neighbours()...)...))
	}
	for n := 0; n < rounds && ctx.Err() == nil; n++ {
		j.Say("%s; replaying the %d scripts of its batch", witness.Ending, len(witness.Batch))
		for _, r := range j.Play(ctx, play.Conditions{Placement: play.Alone, FirstTopicOnly: true}, scripts...) {
			if r.NodeFailure() != nil {
				j.Decide(ctx, Run{Recording: r, Recurred: true, Report: func(final Outcome) { o = final }})
				return o
			}
		}
	}
	doubt := "that did not repeat reliably in replays of the batch"
	if ctx.Err() != nil {
		doubt = notReplayed
	}
	o = Outcome{Status: outcome.Undecided, Run: witness.Copy(), Reason: undecided.NodeFailureDoubt.Because("%s; %s", witness.Ending, doubt)}
	o.Run.Script = scripts[len(scripts)-1]
	return o
}
