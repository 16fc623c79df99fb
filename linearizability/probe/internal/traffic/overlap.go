package traffic

import (
	"bytes"
	"context"
	"math"
	"slices"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/internal/linearize"
	"purgelab/model/operation"
)

// maxAssigned bounds the requests that AssignOverlaps assigns. Each doubles its work.
const maxAssigned = 6

const otherTopicNote = "the request overlapped the re-creation of the topic, and counts for the other topic"

// ambiguous is an answered request that overlapped a re-creation. The history has it with an unknown outcome, in the
// partition of the old topic (index 0) and in that of the new one (index 1).
type ambiguous struct {
	ops    [2]operation.Op
	ends   [2]moment
	answer operation.Answer
}

// AssignOverlaps takes the finished history, and returns one in which each request that overlapped a re-creation has
// its reply in one topic and no effect in the other. It chooses an assignment that the checker accepts or, if there is
// none, the one whose first violation comes last. A history that is wrong without those replies stays as it is.
//
// All lines keep their numbers. moved maps the line of each request that counts for the new topic to that of its copy.
func (t *Traffic) AssignOverlaps(ctx context.Context, history []byte) (assigned []byte, moved map[int]int) {
	requests := t.topics.ambiguous[:min(len(t.topics.ambiguous), maxAssigned)]
	if len(requests) == 0 || t.topics.repeated || t.firstViolation(ctx, history, nil) < math.MaxInt {
		return history, nil
	}
	lines := slices.Collect(bytes.Lines(history))
	for choice, latest := 0, -1; choice < 1<<len(requests) && latest < math.MaxInt; choice++ {
		copies, unreached := map[int]int{}, map[int]bool{}
		for i, r := range requests {
			reached := choice >> i & 1
			unreached[r.ops[1-reached].Line] = true
			r.complete(lines, reached, jsonl.Completion{Type: jsonl.OK, Answer: &r.answer, Again: r.ops[0].Again})
			if r.complete(lines, 1-reached, jsonl.Completion{Type: jsonl.Fail, Note: otherTopicNote}); reached == 1 {
				copies[r.ops[0].Line] = r.ops[1].Line
			}
		}
		candidate := bytes.Join(lines, nil)
		if line := t.firstViolation(ctx, candidate, unreached); line > latest {
			assigned, moved, latest = candidate, copies, line
		}
	}
	return assigned, moved
}

// complete replaces the request's completion in one of the two topics.
func (a *ambiguous) complete(lines [][]byte, topic int, c jsonl.Completion) {
	lines[a.ends[topic].line-1] = jsonl.AppendCompletion(nil, &a.ops[topic], c, jsonl.Time{Number: a.ends[topic].time})
}

// firstViolation returns the line by which a history has shown a violation. It returns math.MaxInt if the checker
// finds none or fails, which the final check then reports. It returns 0 if a violation cites a line in unreached: that
// refutes the assignment, and would blame the broker for a failure that it never reported.
func (t *Traffic) firstViolation(ctx context.Context, history []byte, unreached map[int]bool) int {
	first := math.MaxInt
	h, err := contract.LoadStream("history", bytes.NewReader(history))
	if err != nil {
		return first
	}
	// After an interrupt, an unchecked assignment would leave a history that accuses the broker.
	report, err := t.options.Contract.Judge(context.WithoutCancel(ctx), h, contract.Options{Checker: linearize.Fast})
	if err != nil {
		return first
	}
	for _, partition := range report.Partitions {
		for _, v := range partition.Violations {
			last := 0
			for _, shown := range v.Shown {
				if unreached[shown.Line] {
					return 0
				}
				last = max(last, shown.Line)
			}
			first = min(first, last)
		}
	}
	return first
}
