package kafkarecord

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A test suite cleans up before the final read. The recorder therefore holds each request that would remove evidence, or
// its own access to it, and first reads what that request covers. The other connections go on meanwhile.

// wholeLog is the offset up to which a target reads every record.
const wholeLog = math.MaxInt64

// target is what the recorder reads of a partition.
type target struct {
	*partition
	// upTo is the offset before which it reads the records. With 0 it does not look at the log.
	upTo   int64
	groups []string
}

// hold returns when the evidence that a request covers has been read, or the recorder has given up. The checker finds
// what is missing then. It returns the time at which it began, or 0 if it had nothing to read. The request is nil unless it has a
// rule and can be decoded.
func (c *connection) hold(ctx context.Context, key kmsg.Key, req kmsg.Request) (began int64) {
	if c.own || !removesEvidence(key) || req == nil && rules[key] != nil {
		return 0
	}
	began = c.lock()
	targets := slices.DeleteFunc(c.targetsOf(req), func(t target) bool { return t.upTo <= 0 && len(t.groups) == 0 })
	mayAsk := c.mayAsk
	c.mu.Unlock()
	if len(targets) == 0 || !mayAsk {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.Patience)
	defer cancel()
	f := c.newReader(targets, began, false)
	if key != kmsg.OffsetCommit {
		_ = f.read(ctx)
		return began
	}
	ctx, cancel = context.WithTimeout(ctx, commitHoldMicros*time.Microsecond)
	defer cancel()
	_ = f.attempt(ctx)
	now := c.lock()
	c.commitsHeld += now - began
	c.mu.Unlock()
	return began
}

// A commit replaces the previous one, which a pass then does not need. The recorder reads that first, as long as all
// clients together have waited no more than commitHoldMicros, and one part in commitHoldShare of the recording.
const commitHoldMicros, commitHoldShare = 1_000_000, 20

// replacedCommits returns the unread commits that a request replaces.
func (r *Recorder) replacedCommits(req *kmsg.OffsetCommitRequest) (all []target) {
	if r.commitsHeld > commitHoldMicros+r.now/commitHoldShare {
		return nil
	}
	for _, named := range req.Topics {
		t := r.topicOf(named.Topic, named.TopicID)
		for i := 0; t != nil && i < len(named.Partitions); i++ {
			p := t.partitions[named.Partitions[i].Partition]
			if p == nil || len(p.committedGroups(req.Group)) == 0 {
				continue
			}
			// A reply to its last request has come, and no marker can be missing.
			if c := p.commits[req.Group]; c.readAt < c.usedAt && c.sentAt < c.usedAt && !c.transactional && c.usedAt > t.deletedAt {
				all = append(all, target{p, 0, []string{req.Group}})
			}
		}
	}
	return all
}

// accessKeys are the requests that may take the recorder's own access away, or the replica that has a write. Each waits
// for all that is unread.
var accessKeys = []kmsg.Key{
	kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterUserSCRAMCredentials, kmsg.ExpireDelegationToken, kmsg.AlterClientQuotas,
	kmsg.UnregisterBroker, kmsg.ControlledShutdown, kmsg.StopReplica, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.AlterReplicaLogDirs,
}

func removesEvidence(key kmsg.Key) bool {
	switch key {
	case kmsg.DeleteRecords, kmsg.DeleteTopics, kmsg.OffsetCommit, kmsg.OffsetDelete, kmsg.DeleteGroups, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		return true
	}
	return slices.Contains(accessKeys, key)
}

func (r *Recorder) targetsOf(req kmsg.Request) (all []target) {
	switch req := req.(type) {
	case *kmsg.DeleteRecordsRequest:
		for _, t := range req.Topics {
			for _, asked := range t.Partitions {
				if p := r.knownPartition(t.Topic, asked.Partition); p != nil && p.mayHaveRecords() && asked.Offset == -1 {
					all = append(all, target{p, wholeLog, nil})
				} else if p != nil && p.mayHaveRecords() {
					all = append(all, target{p, asked.Offset, nil})
				}
			}
		}
	case *kmsg.DeleteTopicsRequest:
		for _, t := range r.deletedBy(req) {
			all = append(all, t.evidence(true)...)
		}
	case *kmsg.OffsetDeleteRequest:
		for _, t := range req.Topics {
			for _, asked := range t.Partitions {
				if p := r.knownPartition(t.Topic, asked.Partition); p != nil {
					all = append(all, target{p, 0, p.committedGroups(req.Group)})
				}
			}
		}
	case *kmsg.OffsetCommitRequest:
		return r.replacedCommits(req)
	case *kmsg.DeleteGroupsRequest:
		for _, group := range req.Groups {
			for _, p := range r.groups[group] {
				all = append(all, target{p, 0, p.committedGroups(group)})
			}
		}
	case *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		for _, a := range alterationsOf(req) {
			for _, t := range r.topicsOf(a.resource) {
				all = append(all, t.evidence(false)...)
			}
		}
	default:
		for _, t := range r.sortedTopics() {
			all = append(all, slices.DeleteFunc(t.evidence(true), target.isRead)...)
		}
	}
	return all
}

func (r *Recorder) knownPartition(name string, index int32) *partition {
	if t := r.topics[name]; t != nil {
		return t.partitions[index]
	}
	return nil
}

// evidence returns the records, and perhaps the commits, that clients may have written to a topic.
func (t *topic) evidence(withCommits bool) (all []target) {
	for _, p := range t.sortedPartitions() {
		x := target{partition: p}
		if p.mayHaveRecords() {
			x.upTo = wholeLog
		}
		if withCommits {
			x.groups = p.committedGroups(p.groups()...)
		}
		all = append(all, x)
	}
	return all
}

// isRead reports whether a target has nothing that no reply has shown.
func (t target) isRead() bool {
	unread := func(group string) bool { return t.commits[group].readAt < t.commits[group].usedAt }
	return (t.upTo == 0 || t.readAt > t.writtenAt) && !slices.ContainsFunc(t.groups, unread)
}

// mayHaveRecords reports whether the log may hold a record that was written during the recording. One that is created again
// must show that it does not.
func (p *partition) mayHaveRecords() bool {
	if !p.written { // only a read tells the records of another writer from a gap
		return p.lowestEnd != wholeLog && (p.topic.exists || p.topic.deletions == 0)
	}
	return p.topic.exists || p.writtenAt > p.topic.goneAt
}

// committedGroups returns those of the given groups that may have a commit of the recording.
func (p *partition) committedGroups(groups ...string) []string {
	return slices.DeleteFunc(groups, func(group string) bool {
		c := p.commits[group]
		return c == nil || c.sentAt == 0 || !p.topic.exists && c.usedAt < p.topic.goneAt
	})
}
