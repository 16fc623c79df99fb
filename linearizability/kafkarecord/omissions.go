package kafkarecord

import (
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/model/broker"
)

// Omission is something that a recording does not check.
type Omission struct{ What, Why string }

// omission is a kind of request or reply that the history lacks, wholly or in part.
type omission int

const (
	unacknowledgedWrites omission = iota
	unreplicatedWrites
	shortFetches
	laggingFetches
	redirectedFetches
	compactedFetches
	unstableCommits
	earlierCommits
	outdatedCommits
	otherQueries
	shareFetches
	replicaRequests
	internalRequests
	unknownPartitions
	omissions
)

// omissionTexts has a format for the count as each Why.
var omissionTexts = [omissions]Omission{
	unacknowledgedWrites: {"loss of writes with acks=0", "%d were not found in the log, and Kafka may lose such a write"},
	unreplicatedWrites:   {"loss of writes with acks=1", "%d were not seen to be replicated before a change of leader, a deletion or the end"},
	shortFetches:         {"empty fetches below the high watermark", "%d left out, because a byte limit or a slow broker may explain them"},
	laggingFetches:       {"fetches from a replica that lags", "%d left out in partitions whose leader changed, or that a follower served"},
	redirectedFetches:    {"fetches that name another replica or a diverging epoch", "%d left out"},
	compactedFetches:     {"compaction", "%d reads of compacted topics left out, because their offsets may have gaps"},
	unstableCommits:      {"reads of a transaction's commit", "%d left out, because they lack RequireStable"},
	earlierCommits:       {"commits from before the recording", "%d reads left out"},
	outdatedCommits:      {"refused commits of members that were assigned a deleted topic", "%d left out"},
	otherQueries:         {"ListOffsets in version 0, or for a timestamp below -2", "%d left out"},
	shareFetches:         {"share groups", "%d fetches left out"},
	replicaRequests:      {"requests with a replica ID", "%d left out"},
	internalRequests:     {"internal topics", "%d requests left out"},
	unknownPartitions:    {"requests with an unknown topic ID, a negative partition or an empty name", "%d left out"},
}

func (r *Recorder) omit(o omission) {
	if r.history != nil {
		r.omitted[o]++
	}
}

func (r *Recorder) listOmissions() (all []Omission) {
	if r.transactional {
		all = append(all, Omission{"transactions", "aborted records count as written, and isolation and the last stable offset are not checked"})
	}
	if t := r.expiredTopic(); t != nil {
		all = append(all, Omission{"loss of the oldest records", "the retention of the topic " + excerpt.Name(t.name) + " may have removed some"})
	}
	for o, count := range r.omitted {
		if count > 0 {
			all = append(all, Omission{omissionTexts[o].What, fmt.Sprintf(omissionTexts[o].Why, count)})
		}
	}
	return all
}

func (r *Recorder) expiredTopic() *topic {
	for _, t := range r.sortedTopics() {
		if t.used && t.mayHaveExpired(r.began) {
			return t
		}
	}
	return nil
}

// allowances returns those that the user has named, and those that a correct broker needs in this recording.
func (r *Recorder) allowances() []string {
	allow := slices.Clone(r.options.Allow)
	add := func(a broker.Allowance, needed bool) {
		if needed {
			allow = append(allow, string(a))
		}
	}
	// Markers take up offsets. So do open writes that nobody has read, and the checker would try each subset of them.
	add(broker.Holes, r.transactional || r.omitted[unacknowledgedWrites] > 0 || r.omitted[unreplicatedWrites] > 0)
	add(broker.UndoneCuts, r.unknownDeletion && r.changedLeader)
	add(broker.Retention, r.expiredTopic() != nil)
	slices.Sort(allow)
	return slices.Compact(allow)
}
