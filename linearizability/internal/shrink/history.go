// Package shrink minimizes a recorded history. It is separate from package minimize so that
// probes do not depend on the simulator.
package shrink

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/ddmin"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Removing an operation can create a false violation: without an acknowledged append, the next
// append follows a gap in the offsets. The remaining operations must therefore fail for the same
// reason as the whole history, and for no other:
//
//   - If the violation has a class, the checker has already verified a small set of
//     operations as an excerpt. That set is the result.
//   - Otherwise one reply makes the history fail: the last one of its shortest failing
//     prefix. The remaining operations must fail at that reply, must pass if its outcome is
//     unknown, and must append every message that they read.

// Recorded is a history whose subsets can be checked.
type Recorded struct {
	Name  string // names the file and the contract
	Calls []Call // one for each operation
	// Judge checks the operations with the given ascending indexes, as of the instant until.
	// It returns one result for each partition, with the line numbers of the whole history.
	Judge func(ctx context.Context, ops []int, until int64) ([]check.Result, error)

	// judgeExcerpt is Judge for an excerpt. It may be nil.
	judgeExcerpt func(ctx context.Context, ops []int, until int64, kind broker.Excerpt) ([]check.Result, error)
	// minimize, if not nil, minimizes the resolved history instead, in which no reply can move to another life of its topic.
	minimize func(ctx context.Context, name string, o HistoryOptions) (*HistoryResult, error)
}

// Call is what the shrinker knows of an operation: its place in the history, and the messages that
// it appends and reads.
type Call struct {
	Partition    op.Partition
	Line         int
	Call, Return int64        // Return is operation.Never if the outcome is unknown
	Appends      []op.Payload // payloads that the call tried to append, whatever its outcome
	Reads        []op.Payload
}

// HistoryOptions configure History.
type HistoryOptions struct {
	Jobs     int // parallel checks; 0 means one per core
	State    string
	Progress func(ddmin.Progress)
}

// HistoryResult is the smallest failing history that was found.
type HistoryResult struct {
	Ops    []int // indexes of the remaining operations, ascending
	Until  int64 // the instant at which the minimized history ends
	Result check.Result
	Before int // original number of operations, including those without effect
	Runs   int // number of checks run
	Ended  error

	excerpt broker.Excerpt
	// resolved is the result for the resolved history, if that differs from the recorded one.
	resolved *HistoryResult
}

var errAbsentTopic = errors.New("a reply of a deleted topic cannot be minimized, because any omitted operation might create the topic")

// ErrNeedsWholeHistory reports a violation that no part of a history shows.
var ErrNeedsWholeHistory = errors.New("a request that keeps failing cannot be minimized, because any omitted operation might be its success")

// NotWrongError reports that a history cannot be shrunk, because its check passes or is undecided.
type NotWrongError struct{ Result verdict.Result }

func (e *NotWrongError) Error() string {
	return "only a failing history can be minimized, but the verdict is " + e.Result.String()
}

// left is a candidate of the minimizer: the indexes of the remaining operations.
type left struct{ ops []int }

func (l *left) Key() string {
	h := xxhash.New()
	for _, i := range l.ops {
		_ = binary.Write(h, binary.LittleEndian, int64(i)) // writing to a hash cannot fail
	}
	return fmt.Sprintf("%016x", h.Sum64())
}

func (l *left) Size() (ops, faults int) { return len(l.ops), 0 }

// wrong holds one partition's history while it is being shrunk, with the violation that the shrunk
// history must still show.
type wrong struct {
	*Recorded
	partition op.Partition
	until     int64 // the instant at which the history ends
	// The violation that must remain. It has no class if only its last reply is known.
	class  broker.Class
	reason string
	quoted []string
	shown  []verdict.Shown
	// appended holds the payloads that the whole history appends.
	appended map[op.Payload]bool
}

// History minimizes a failing history. If ctx ends during the search, the result is the best
// so far. The error is a *NotWrongError if the history does not fail.
func History(ctx context.Context, r *Recorded, o HistoryOptions) (*HistoryResult, error) {
	if r.minimize != nil {
		return r.minimize(ctx, r.Name, o)
	}
	var ops []int
	for i := range r.Calls {
		ops = append(ops, i)
	}
	all, err := r.Judge(ctx, ops, operation.Never)
	if err != nil {
		return nil, err
	}
	first := slices.IndexFunc(all, func(r check.Result) bool { return r.Verdict == verdict.Fail })
	if first < 0 {
		return nil, notWrong(all)
	}
	if all[first].Class == broker.KeepsFailing {
		return nil, ErrNeedsWholeHistory
	}
	if all[first].Class == broker.DeletedTopic {
		return nil, errAbsentTopic
	}
	w := &wrong{
		Recorded: r, partition: all[first].Partition, until: operation.Never,
		class: all[first].Class, reason: all[first].Reason, quoted: all[first].Quoted, shown: all[first].Shown, appended: map[op.Payload]bool{},
	}
	if out, err := w.support(ctx, all[first]); out != nil || err != nil {
		return out, err
	}
	out := &HistoryResult{Before: len(r.Calls)}
	m := &ddmin.Search[*left]{Jobs: o.Jobs, Fails: w.fails}
	if o.Progress != nil {
		m.Progress = func(p ddmin.Progress) {
			p.FromOps = len(r.Calls) // the search starts from a prefix
			o.Progress(p)
		}
	}
	begin := w.beginning(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err() // an incomplete starting point would not match the state file
	}
	if err := m.Start(begin, o.State, fmt.Sprintf("of %s with %d operations", r.Name, len(r.Calls))); err != nil {
		return nil, err
	}
	m.Try(ctx, func(*left) *left { return w.alone() })
	for before := -1; before != len(m.Best.ops) && m.Active(ctx); {
		before = len(m.Best.ops)
		m.RemoveChunks(ctx, func(l *left) int { return len(l.ops) }, withoutCalls)
	}
	if m.Err != nil {
		return nil, m.Err
	}
	out.Ops, out.Until, out.Runs, out.Ended = m.Best.ops, w.until, m.Runs, ctx.Err()
	out.Result, err = w.judged(context.Background(), m.Best.ops, w.until)
	return out, err
}

// support shrinks a failing history in one step, by keeping only the operations that the checker
// reported as proof of a violation. It uses the first violation that has such a proof, and returns
// nil if none has.
func (w *wrong) support(ctx context.Context, whole check.Result) (*HistoryResult, error) {
	first := slices.IndexFunc(whole.Violations, func(v check.Violation) bool { return v.Support != nil })
	if w.judgeExcerpt == nil || first < 0 {
		return nil, nil
	}
	v := whole.Violations[first]
	out := &HistoryResult{Until: operation.Never, Before: len(w.Calls), Runs: 1, excerpt: v.Excerpt}
	n := int32(0) // index in the partition
	for i := range w.Calls {
		if w.Calls[i].Partition != w.partition {
			continue
		}
		if slices.Contains(v.Support, n) {
			out.Ops = append(out.Ops, i)
		}
		n++
	}
	all, err := w.judgeExcerpt(ctx, out.Ops, out.Until, v.Excerpt)
	if err != nil || all[0].Verdict != verdict.Fail {
		return nil, err
	}
	out.Result = all[0]
	return out, nil
}

func notWrong(all []check.Result) error {
	total := verdict.Result{Verdict: verdict.Pass, Property: check.Property}
	for _, r := range all {
		if worst := verdict.Worst(total.Verdict, r.Verdict); worst != total.Verdict {
			total = r.Result
		}
	}
	if len(all) == 0 {
		total.Verdict, total.Reason = verdict.Undecided, "the history has no reply that can be checked"
	}
	return &NotWrongError{total}
}

func withoutCalls(l *left, from, to int) *left {
	return &left{slices.Delete(slices.Clone(l.ops), from, to)}
}

// beginning returns the shortest prefix of the history that fails in the same way as the whole.
func (w *wrong) beginning(ctx context.Context) *left {
	var ops []int
	var instants []int64
	for i := range w.Calls {
		c := &w.Calls[i]
		if c.Partition != w.partition {
			continue
		}
		ops, instants = append(ops, i), append(instants, c.Call)
		if c.Return != operation.Never {
			instants = append(instants, c.Return)
		}
		for _, p := range c.Appends {
			w.appended[p] = true
		}
	}
	slices.Sort(instants)
	n := sort.Search(len(instants)-1, func(n int) bool {
		if ctx.Err() != nil {
			return true
		}
		r, err := w.judged(ctx, ops, instants[n])
		return err == nil && w.same(r)
	})
	w.until = instants[n]
	ops = slices.DeleteFunc(ops, func(i int) bool { return w.Calls[i].Call > w.until })
	return &left{ops}
}

// alone returns a smaller history for the shrinker to try. It has only the operations that the
// checker listed in its report of the violation. alone returns nil if there are none.
func (w *wrong) alone() *left {
	l := &left{}
	for _, s := range w.shown {
		if i := slices.IndexFunc(w.Calls, func(c Call) bool { return c.Partition == w.partition && c.Line == s.Line }); i >= 0 {
			l.ops = append(l.ops, i)
		}
	}
	if len(l.ops) == 0 {
		return nil
	}
	slices.Sort(l.ops)
	l.ops = slices.Compact(l.ops)
	return l
}

// judged runs the linearizability checker on a subset of the partition's history, so that the
// shrinker can tell whether it still fails. The subset is the operations with the given indexes,
// truncated at the given time.
func (w *wrong) judged(ctx context.Context, ops []int, until int64) (check.Result, error) {
	all, err := w.Judge(ctx, ops, until)
	if err != nil || len(all) == 0 {
		return check.Result{}, err
	}
	return all[0], nil
}

// same reports whether result r shows the same violation as the whole history.
func (w *wrong) same(r check.Result) bool {
	return r.Verdict == verdict.Fail && r.Class == w.class && slices.Equal(r.Quoted, w.quoted) && (w.class == "" || r.Reason == w.reason)
}

func (w *wrong) fails(ctx context.Context, l *left) (bool, error) {
	r, err := w.judged(ctx, l.ops, w.until)
	if err != nil || !w.same(r) {
		return false, err
	}
	if w.class != "" {
		return w.closed(l.ops), nil
	}
	decisive := func(i int) bool { return w.Calls[i].Call == w.until || w.Calls[i].Return == w.until }
	if !slices.ContainsFunc(l.ops, decisive) || !w.closed(l.ops) {
		return false, nil
	}
	r, err = w.judged(ctx, l.ops, w.until-1)
	return r.Verdict == verdict.Pass, err
}

// closed reports whether a subset of the history is self-contained: for every message that an
// operation in ops reads, ops also has the append, if the whole history has one.
func (w *wrong) closed(ops []int) bool {
	there := map[op.Payload]bool{}
	for _, i := range ops {
		for _, p := range w.Calls[i].Appends {
			there[p] = true
		}
	}
	for _, i := range ops {
		for _, p := range w.Calls[i].Reads {
			if w.Calls[i].Return <= w.until && w.appended[p] && !there[p] {
				return false
			}
		}
	}
	return true
}
