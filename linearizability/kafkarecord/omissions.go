package kafkarecord

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/model/broker"
)

// omission is a kind of request or reply that the history lacks, and that promises nothing about the recording's writes.
type omission int

const (
	unacknowledgedWrites omission = iota
	shortFetches
	laggingFetches
	heldReads
	redirectedFetches
	unstableCommits
	earlierCommits
	outdatedCommits
	replicaRequests
	internalRequests
	omissions
)

// omissionTexts has a format for the count as each Why.
var omissionTexts = [omissions]history.Omission{
	unacknowledgedWrites: {What: "loss of writes with acks=0", Why: "%d were not found in the log, and Kafka may lose such a write"},
	shortFetches:         {What: "empty fetches below the high watermark", Why: "%d left out, because a byte limit or a slow broker may explain them"},
	laggingFetches:       {What: "fetches from a replica that lags", Why: "%d left out in partitions whose leader changed, or that a follower served"},
	heldReads:            {What: "reads that stop at the last stable offset", Why: "%d left out, because a transaction had no record yet, or a coordinator may have been away"},
	redirectedFetches:    {What: "fetches that name another replica or a diverging epoch", Why: "%d left out"},
	unstableCommits:      {What: "reads of a commit before its transaction's marker", Why: "%d left out, because they lack RequireStable, and a coordinator may have been away"},
	earlierCommits:       {What: "commits from before the recording", Why: "%d reads left out"},
	outdatedCommits:      {What: "refused commits of members that were assigned a deleted topic", Why: "%d left out"},
	replicaRequests:      {What: "requests with a replica ID", Why: "%d left out"},
	internalRequests:     {What: "internal topics", Why: "%d requests left out"},
}

// These leave out a reply that does promise something, so they prevent a pass of their topic.
var (
	otherQueries        = history.Omission{What: "ListOffsets in version 0, or for a timestamp below -2", Why: "their replies are left out"}
	endlessTransactions = history.Omission{What: "a transaction that could not end", Why: "the broker kept refusing its EndTxn"}
	starvedShares       = history.Omission{What: "a share group that got no records", Why: "the history lacks the offset at which the broker began it"}
	stalledClients      = history.Omission{What: "a client that got no records", Why: "its last fetches were empty, and only the recorder got the record that they asked for"}
)

func (r *Recorder) omit(o omission) {
	if r.history != nil {
		r.omitted[o]++
	}
}

// leaveUnchecked prevents a pass of a topic.
func (r *Recorder) leaveUnchecked(t *topic, o history.Omission) {
	if r.history != nil && !slices.Contains(t.unchecked, o.What) {
		t.unchecked, o.Undecided = append(t.unchecked, o.What), true
		r.use(t)
		r.topicEvent(t, history.OmissionEvent, o, r.now)
	}
}

// The allowances that a correct broker may need for a topic.
const (
	// holes are left by markers, and by open writes that nobody has read: the checker would try each subset of those.
	holes      = broker.Holes
	undoneCuts = broker.UndoneCuts
)

func (t *topic) allows(a broker.Allowance) bool { return slices.Contains(t.allowances, a) }

func (r *Recorder) allow(t *topic, a broker.Allowance) {
	if !t.allows(a) {
		t.allowances = append(t.allowances, a)
		r.topicEvent(t, history.AllowEvent, map[string][]broker.Allowance{"allow": {a}}, r.now)
	}
}

// topicEvent writes an event, or keeps it until the history has an operation of the topic.
func (r *Recorder) topicEvent(t *topic, f string, value any, time int64) {
	t.events = history.AppendTopicEvent(t.events, f, t.name, value, time)
	if t.used {
		r.use(t)
	}
}

// use gives the history the events of a topic.
func (r *Recorder) use(t *topic) {
	t.used = true
	if t.declared == nil {
		r.declareLimits(t, t.inForce(), t.bornAt)
	}
	if r.history != nil {
		r.history.buffer, t.events = append(r.history.buffer, t.events...), nil
	}
}

// finalEvents returns the omissions and errors that the history does not have yet.
func (r *Recorder) finalEvents() (lines []byte) {
	for kind, count := range r.omitted {
		if o := omissionTexts[kind]; count > 0 {
			o.Why = fmt.Sprintf(o.Why, count)
			lines = history.AppendTopicEvent(lines, history.OmissionEvent, "", o, r.now)
		}
	}
	for _, text := range r.summary.Errors {
		lines = history.AppendTopicEvent(lines, history.ErrorEvent, "", history.Omission{Why: text}, r.now)
	}
	for _, t := range r.sortedTopics() {
		if text := cmp.Or(t.missed, r.missedAnywhere); text != "" && t.used {
			lines = history.AppendTopicEvent(lines, history.ErrorEvent, t.name, history.Omission{Why: text}, r.now)
		}
	}
	return lines
}

// missWrite reports that the history may lack a write to a topic, or with nil to any. Its failure would prove nothing.
func (r *Recorder) missWrite(t *topic, err error) {
	r.addError(err)
	if t == nil {
		r.missedAnywhere = err.Error()
	} else {
		t.missed = err.Error()
	}
}
