package traffic

import (
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A broker keeps several indexes and counters, and a purge must update them all. This file lists the reads
// that show them.

const (
	// maxLookups bounds the messages at whose position and timestamp a read begins. Of more messages, the
	// oldest and the newest are taken.
	maxLookups = 8
	// newConsumerReads is the number of messages that a new consumer asks for.
	newConsumerReads = 16
	// A limit of age below shortAge may remove messages in the course of a script.
	shortAge = time.Minute
)

// askAll sends the reads that inspect leaves out. It must follow a read of the whole log. purged is the
// position of a removed message, or nil, and times holds the timestamps of further messages, oldest first.
func (s *settling) askAll(ctx context.Context, purged *operation.Position, times ...op.Timestamp) error {
	sample := ends(s.stored, maxLookups)
	var reads []operation.Op
	if s.settled && !s.wouldRaceExpiry() { // a new consumer may lag like any other
		reads = s.newConsumerPolls(purged, sample)
	}
	if purged != nil {
		reads = append(reads, pollRequest(s.profile, op.AtOffset, "", plain(purged), readSize))
	}
	reads = append(reads, pollRequest(s.profile, op.Last, "", nil, readSize))
	reads = append(reads, s.boundPolls()...)
	for _, subject := range s.profile.Subjects().Read() {
		polls := []operation.Op{pollRequest(s.profile, op.First, "", nil, 1), pollRequest(s.profile, op.Last, "", nil, readSize)}
		for _, r := range sample[min(len(sample), 1):] {
			if r.At != nil {
				polls = append(polls, pollRequest(s.profile, op.AtOffset, "", plain(r.At), 1))
			}
		}
		for _, poll := range polls {
			poll.Ask.Subject = subject
			reads = append(reads, poll)
		}
	}
	for _, t := range lookUpTimes(sample, times) {
		poll := pollRequest(s.profile, op.AtTimestamp, "", nil, 1)
		poll.Ask.Timestamp = &t
		reads = append(reads, poll, operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.OffsetForTimestamp, Timestamp: &t}})
	}
	return s.sendAll(ctx, reads)
}

// wouldRaceExpiry reports whether a stored message may expire while a script creates a consumer. No replay could
// repeat the result, so that race is left to random workloads.
func (s *settling) wouldRaceExpiry() bool {
	return s.scripted && len(s.stored) > 0 && s.profile.MaxAge > 0 && s.profile.MaxAge < shortAge
}

// ends returns the first and the last elements of a list, at most n in all.
func ends[T any](list []T, n int) []T {
	if len(list) <= n {
		return list
	}
	return slices.Concat(list[:n/2], list[len(list)-n/2:])
}

// lookUpTimes returns the times to look up: those of the stored messages, those of the further ones, which may
// have been removed, and times before and after all of them. It also has the time just after each stored
// message that precedes a hole, in case the time of the removed message is unknown.
func lookUpTimes(stored []operation.Record, further []op.Timestamp) (times []op.Timestamp) {
	add := func(t op.Timestamp) {
		if t >= 0 && !slices.Contains(times, t) {
			times = append(times, t)
		}
	}
	add(0)
	for _, t := range ends(further, maxLookups) {
		add(t)
	}
	for i, r := range stored {
		if r.Timestamp == nil {
			continue
		}
		add(*r.Timestamp)
		if i == 0 {
			add(*r.Timestamp - 1) // a broker may take the time 0 for none
		}
		if i == len(stored)-1 || r.At == nil || stored[i+1].At == nil || r.At.Next() != *stored[i+1].At {
			add(*r.Timestamp + 1)
		}
	}
	if len(times) > 1 {
		add(slices.Max(times) + 1)
	}
	return times
}

// newConsumerPolls returns a poll of a new consumer from each kind of start.
func (s *settling) newConsumerPolls(purged *operation.Position, stored []operation.Record) (polls []operation.Op) {
	add := func(strategy op.Strategy, at *operation.Position, limit int) *operation.Ask {
		polls = append(polls, pollRequest(s.profile, strategy, operation.NewConsumer, at, limit))
		return &polls[len(polls)-1].Ask
	}
	add(op.First, nil, newConsumerReads)
	add(op.AtTimestamp, nil, newConsumerReads)
	for i, r := range stored {
		if r.Timestamp != nil && (i == 0 || i == len(stored)-1) {
			add(op.AtTimestamp, nil, newConsumerReads).Timestamp = r.Timestamp
		}
	}
	if purged != nil {
		add(op.AtOffset, plain(purged), newConsumerReads)
	}
	if !s.profile.Has(operation.FeatureSubjects) {
		add(op.Last, nil, 1)
	}
	for _, subject := range s.profile.Subjects().Read() {
		add(op.Last, nil, 1).Subject = subject
	}
	return polls
}

// inspectAndCount reads the whole log, and then the counters.
func (s *settling) inspectAndCount(ctx context.Context) error {
	if err := s.inspect(ctx, true); err != nil || !s.settled {
		return err
	}
	counts := []operation.Op{{F: operation.Count}}
	for _, subject := range s.profile.Subjects().Read() {
		counts = append(counts, operation.Op{F: operation.Count, Ask: operation.Ask{Subject: subject}})
	}
	return s.sendCounts(ctx, append(counts, s.pendingCounts()...))
}

// pendingCounts returns a count for each consumer, if the checker can judge it.
func (s *settling) pendingCounts() (counts []operation.Op) {
	for _, key := range adapter.Keys {
		if s.settled && s.profile.Has(operation.FeaturePollNext) {
			filter := pollRequest(s.profile, op.Next, key, nil, 1).Ask.Subject
			counts = append(counts, operation.Op{F: operation.Count, Ask: operation.Ask{Key: key, Subject: filter}})
		}
	}
	return counts
}

// sendAll sends those of the reads that the broker supports.
func (s *settling) sendAll(ctx context.Context, reads []operation.Op) error {
	for i := range reads {
		if !s.supports(reads[i]) {
			continue
		}
		if err := s.do(ctx, &reads[i]); err != nil {
			return err
		}
	}
	return nil
}
