package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/internal/excerpt"
)

// repeatedFailures is the number of failures in a row from which the checker takes a request to keep failing.
const repeatedFailures = 3

// reader reads back what clients have written, before a removal or at the end. It only sends the requests: the rules
// record them, and the checker judges the replies. It repeats those that a broker may still be catching up with.
type reader struct {
	*Recorder
	// since is the time by which the writes that it must read were sent.
	since int64
	// final is set if no client is left, and none waits for the reader.
	final    bool
	patience time.Duration
	// progressAt is the last time at which a partition, a commit or some records were read.
	progressAt time.Time
	// logs and commits hold what has yet to be read.
	logs    []*logRead
	commits []*commitRead
}

// commitRead is a commit that a reader must read. Its query has the error of the current attempt.
type commitRead struct {
	query
	group string
}

func (r *Recorder) newReader(targets []target, since int64, final bool) *reader {
	f := &reader{Recorder: r, since: since, final: final, patience: r.options.Patience, progressAt: time.Now()}
	if !final {
		f.patience /= 2
	}
	for _, t := range targets {
		if t.upTo > 0 {
			f.logs = append(f.logs, &logRead{query: query{partition: t.partition}, upTo: t.upTo})
		}
		for _, group := range t.groups {
			f.commits = append(f.commits, &commitRead{query{partition: t.partition}, group})
		}
	}
	// A request may name a partition twice.
	slices.SortFunc(f.logs, func(a, b *logRead) int { return cmp.Or(a.compare(b.partition), cmp.Compare(b.upTo, a.upTo)) })
	slices.SortFunc(f.commits, func(a, b *commitRead) int { return cmp.Or(cmp.Compare(a.group, b.group), a.compare(b.partition)) })
	f.logs = slices.CompactFunc(f.logs, func(a, b *logRead) bool { return a.partition == b.partition })
	f.commits = slices.CompactFunc(f.commits, func(a, b *commitRead) bool { return *a == *b })
	return f
}

func (p *partition) compare(other *partition) int {
	return cmp.Or(cmp.Compare(p.topic.name, other.topic.name), cmp.Compare(p.index, other.index))
}

// finalRead reads every partition and commit that the history has.
func (r *Recorder) finalRead(ctx context.Context) error {
	var targets []target
	now := r.lock()
	r.expireTransactions(now)
	for _, t := range r.sortedTopics() {
		for _, p := range t.sortedPartitions() {
			if t.used {
				targets = append(targets, target{p, wholeLog, p.groups()})
			}
		}
	}
	r.mu.Unlock()
	if len(targets) == 0 {
		return nil
	}
	err := r.newReader(targets, now, true).read(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.brokerErred = r.brokerErred || errors.Is(err, kerr.UnknownTopicOrPartition)
	return err
}

// topics returns those of the logs that have yet to be read.
func (f *reader) topics() (all []*topic) {
	for _, l := range f.logs {
		all = append(all, l.topic)
	}
	return slices.Compact(all)
}

func (f *reader) read(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, f.patience)
	f.describeSettings(limited, f.topics())
	cancel()
	for attempt := 1; ; attempt++ {
		err := f.attempt(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return errInterrupted
		case errors.Is(err, errLags), errors.Is(err, errUnstable):
			f.progressAt = time.Now() // mayLag and stalled limit that wait
		case time.Since(f.progressAt) > f.patience && (attempt >= repeatedFailures || errors.Is(err, context.DeadlineExceeded)):
			return err
		}
		if err := pause(ctx, min(watchPause<<min(attempt, 8), retryPause)); err != nil {
			return err
		}
	}
}

var errNoMetadata = errors.New("no broker answers the recorder's own requests, so they are down or require a login (PURGELAB_USER and PURGELAB_PASSWORD)")

// attempt tries once to read everything that is left, and returns the first error.
func (f *reader) attempt(ctx context.Context) error {
	if len(f.logs) > 0 {
		limited, cancel := context.WithTimeout(ctx, f.patience)
		defer cancel()
		listed, err := f.listTopics(limited, f.topics())
		if err != nil {
			return fmt.Errorf("%w (%w)", errNoMetadata, err)
		}
		f.readLogs(ctx, listed)
	}
	f.readCommits(ctx)
	var failed *query
	if len(f.logs) > 0 {
		failed = &f.logs[0].query
	} else if len(f.commits) > 0 {
		failed = &f.commits[0].query
	} else {
		return nil
	}
	return fmt.Errorf("partition %s-%d: %w", excerpt.Name(failed.topic.name), failed.index, failed.err)
}

// hasStalled reports whether an attempt must end early, because many requests may each wait for one broker.
func (f *reader) hasStalled() bool {
	return time.Since(f.progressAt) > 2*f.patience+repeatedFailures*retryPause
}

// mayLag reports whether the final read must wait for a broker that shows a deleted topic, or one of its commits. If it
// is certain that the topic is the old one, the wait outlasts the longest delay, so that the checker can blame the broker.
func (f *reader) mayLag(t *topic, certain bool) bool {
	now := f.lock()
	defer f.mu.Unlock()
	if certain && t.goneAt > 0 && f.boundsDeletions() {
		return f.final && now <= t.goneAt+f.deletionDelay().Microseconds()
	}
	return f.final && t.deletions > 0 && now < t.deletedAt+f.patience.Microseconds()/2
}

var (
	errLags     = errors.New("a broker has not applied the deletion of the topic")
	errUnstable = errors.New("a transaction has ended, and its marker has not come")
)

// readCommits makes one attempt at the commits that are not done.
func (f *reader) readCommits(ctx context.Context) {
	// A coordinator removes the commits of deleted topics late. One read shows that, and each costs the checker a search.
	if x := f.lastDeleted(); x != nil {
		f.readGroup(ctx, x.group, false, []*query{&x.query})
		if x.err == errLags {
			for _, other := range f.commits {
				other.err = errLags
			}
			return
		}
	}
	type request struct {
		group  string
		stable bool
	}
	var order []request
	requests := map[request][]*query{}
	f.mu.Lock()
	for _, x := range f.commits {
		// A transaction that a client has left open keeps the commit unstable until it times out.
		c := x.commits[x.group]
		r := request{x.group, c.transactional && !f.isInOpenTransaction(c)}
		if requests[r] == nil {
			order = append(order, r)
		}
		x.err, requests[r] = context.DeadlineExceeded, append(requests[r], &x.query)
	}
	f.mu.Unlock()
	for _, r := range order {
		for queries := range slices.Chunk(requests[r], partitionsPerQuery) {
			if !f.hasStalled() {
				f.readGroup(ctx, r.group, r.stable, queries)
			}
		}
	}
	f.commits = slices.DeleteFunc(f.commits, func(x *commitRead) bool { return x.isDone() })
}

// lastDeleted returns, of several commits that the final read has yet to read, one whose topic was deleted last, or nil.
func (f *reader) lastDeleted() (last *commitRead) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, x := range f.commits {
		if sentAt := x.commits[x.group].sentAt; 0 < sentAt && sentAt < x.topic.goneAt && (last == nil || x.topic.goneAt >= last.topic.goneAt) {
			last = x
		}
	}
	if !f.final || len(f.commits) == 1 {
		return nil
	}
	return last
}

func (f *reader) readGroup(ctx context.Context, group string, stable bool, queries []*query) {
	ctx, cancel := context.WithTimeout(ctx, f.patience)
	defer cancel()
	f.askCommits(ctx, group, stable, queries)
	for _, q := range queries {
		f.mu.Lock()
		sentAt := q.commits[group].sentAt
		ofOldTopic, certain := !q.topic.exists || sentAt < q.topic.deletedAt, sentAt < q.topic.goneAt
		f.mu.Unlock()
		switch {
		case errors.Is(q.err, kerr.GroupIDNotFound), errors.Is(q.err, kerr.UnknownTopicOrPartition) && ofOldTopic:
			q.err = nil
		case q.err != nil:
			q.err = fmt.Errorf("the commit of %s: %w", excerpt.Name(group), q.err)
		case q.offset >= 0 && ofOldTopic && f.mayLag(q.topic, certain):
			q.err = errLags
		}
		if q.err == nil {
			f.progressAt = time.Now()
		}
	}
}
