package traces

import (
	"slices"
	"strconv"
	"sync"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
)

// A job is the task of validating the trace of one replica or of one replica group with TLC. A long
// trace is cut into consecutive parts, and each part gets its own TLC run. The final states of one
// run are the initial states of the next.
type job struct {
	trace   int // an index into the list given to Validate
	module  *traceModule
	piece   Piece
	variant string
	// Whether messages and bookmarks are persisted before they are acknowledged.
	messages, bookmarks bool
	buffered            bool  // see Header
	accepts             bool  // Header.PurgeAck allows a Reply of kind Accepted
	absent              int   // see Header.absent
	stores              []int // the piece's replicas that keep messages in a database
	steps               []step
	log                 [][]string // see traceModule.log
	sessions            int        // see Header
	unrecorded          int        // of a group: the number of replicas whose events the trace lacks
	requests            [][]asked  // of a group, by incarnation
	lineage             string     // of a group; see partitionLog.lineage
	starts              string     // see traceModule.starts
	kind                *batchKind

	from, to int               // the current part is steps[from:to]
	carried  []tlc.Value       // the initial states of the current part; nil for the first part
	final    []tlc.Value       // the states that TLC reached at the end of the current part
	accepted bool              // the current part is accepted
	done     bool              // the last part is accepted
	reached  int               // the furthest step that TLC is known to have reached
	reason   *undecided.Reason // why the job is undecided
	reject   *Rejection
}

// last reports whether the current TLC run reaches the end of this job's trace. A long trace is
// validated in several consecutive runs.
func (j *job) last() bool { return j.to == len(j.steps) }

// ended records that TLC accepted the current part of a trace. A long trace is validated in parts,
// one TLC run each. If another part follows, ended saves the given final state as an initial state
// for it. TLC prints that state as a quoted string, because it is slow at formatting other values.
func (j *job) ended(state tlc.Value) error {
	j.accepted = true
	if j.last() {
		j.done = true
		return nil
	}
	text, err := strconv.Unquote(state.Text)
	if err != nil {
		return err
	}
	v, err := tlc.ParseValue(text)
	if err == nil {
		j.final = append(j.final, v)
	}
	return err
}

// A batchKind is a group of traces that one TLC process can validate together. They are checked
// against the same TLA+ module, and were recorded with the same options of their purge design.
// Traces of replica groups must also have the same number of replicas.
type batchKind struct {
	module   *traceModule
	variant  string
	replicas int
	// keys are the bookmark keys of all these jobs, not only of one batch. A carried state has a
	// value for each key, and the next part of a job may be batched with other jobs.
	keys []string
	jobs []*job // the jobs whose next part is ready
}

// kinds sorts the traces to validate into sets that can share one TLC process. For each purge
// design, the traces of whole replica groups come before those of single replicas, because they are
// slower to validate.
func kinds(jobs []*job) []*batchKind {
	var out []*batchKind
	for _, d := range designs {
		for _, module := range d.traceModules() {
			for _, j := range jobs {
				if j.module != module {
					continue
				}
				k := batchKind{module: module, variant: j.variant}
				if module.level == Group {
					k.replicas = j.piece.Replicas
				}
				i := slices.IndexFunc(out, func(o *batchKind) bool {
					return o.module == k.module && o.variant == k.variant && o.replicas == k.replicas
				})
				if i < 0 {
					i = len(out)
					out = append(out, &k)
				}
				j.kind = out[i]
				j.kind.jobs = append(j.kind.jobs, j)
			}
		}
	}
	for _, k := range out {
		k.keys = keysOf(k.jobs)
	}
	return out
}

// A queue distributes trace validation among concurrent TLC runs, and gives each run a batch of
// traces. A long trace is cut into consecutive parts. Its first part is ready at once, and each
// later part when TLC has accepted the previous one.
type queue struct {
	kinds []*batchKind
	limit int            // the most steps in a batch
	cut   func(*job) int // returns the end of the part that begins at j.from

	mu       sync.Mutex
	more     *sync.Cond
	inFlight int // the batches that are taken and not finished
}

func newQueue(jobs []*job, limit int, cut func(*job) int) *queue {
	q := &queue{kinds: kinds(jobs), limit: limit, cut: cut}
	q.more = sync.NewCond(&q.mu)
	return q
}

// take returns a batch of jobs for one TLC run. The batch has at most q.limit steps to validate,
// unless a single job needs more. take returns nil when all jobs are finished. The caller must pass
// each batch to finish.
func (q *queue) take() []*job {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for _, k := range q.kinds {
			if len(k.jobs) > 0 {
				q.inFlight++
				return q.batch(k)
			}
		}
		if q.inFlight == 0 {
			return nil
		}
		q.more.Wait()
	}
}

func (q *queue) batch(k *batchKind) []*job {
	n, size := 0, 0
	for _, j := range k.jobs {
		j.to = q.cut(j)
		size += j.to - j.from
		if n > 0 && size > q.limit {
			break
		}
		n++
	}
	batch := slices.Clone(k.jobs[:n])
	k.jobs = k.jobs[n:]
	return batch
}

// finish tells the queue that a TLC run has ended. The argument is the list of traces that q.take
// returned for the run. If TLC accepted a part of a long trace, finish queues the next part. It
// returns the number of trace steps that no longer need validation.
func (q *queue) finish(batch []*job) (steps int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.inFlight--
	for _, j := range batch {
		if !j.accepted || j.done {
			steps += len(j.steps) - j.from
			continue
		}
		steps += j.to - j.from
		j.from, j.carried, j.final, j.accepted = j.to, j.final, nil, false
		j.kind.jobs = append(j.kind.jobs, j)
	}
	q.more.Broadcast()
	return steps
}
