package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// cleanerWorlds are the simulated brokers that have tombstones and transactions.
var cleanerWorlds = []kept{
	cleaning("kafka", history.Limits{}, ""),
	cleaning("kafka", history.Limits{PerSubject: 1, TombstoneAge: "0"}, ""),
	cleaning("kafka", history.Limits{PerSubject: 1, TombstoneAge: "15"}, ""),
	cleaning("continue", history.Limits{PerSubject: 1}, ""),
}

func cleaning(name string, l history.Limits, defect broker.Class) kept {
	return kept{name: name, limits: l, make: func() world {
		retention, _ := strconv.ParseInt(l.TombstoneAge, 10, 64)
		return &cleanerWorld{compacts: l.PerSubject > 0, retention: retention, defect: defect, decided: map[string]bool{}, marked: map[string]bool{}}
	}}
}

// cleanerWorld simulates a log whose two replicas each run a cleaner, and whose markers are late. A defect gives the
// second replica the harm of that class.
type cleanerWorld struct {
	compacts  bool
	retention int64
	defect    broker.Class
	// clock is the latest time that the world has seen.
	clock, end int64
	replicas   [2][]storedRecord
	// rounds numbers the transactions of two producers.
	rounds [2]int
	// decided holds the outcome of each transaction that has ended, and marked those whose marker is written.
	decided, marked map[string]bool
	unmarked        []string
}

type storedRecord struct {
	operation.Ask
	offset int64
	// expires is the time from which a tombstone may go, or 0 before the cleaner has seen it.
	expires int64
}

func (w *cleanerWorld) pick(r *rand.Rand, n int) operation.Op {
	producer, committed := r.IntN(2), r.IntN(2) == 0
	transaction := fmt.Sprint("t", producer, "-", w.rounds[producer])
	switch k := r.IntN(20); {
	case k < 8 || n == 0:
		ask := operation.Ask{Payloads: payload(n), Subject: string("abc"[r.IntN(3)]), Tombstone: r.IntN(3) == 0}
		if k < 4 {
			ask.Transaction = transaction
		}
		return operation.Op{F: operation.Append, Ask: ask}
	case k < 11:
		w.rounds[producer]++
		return operation.Op{F: operation.EndTransaction, Ask: operation.Ask{Transaction: transaction, Committed: &committed}}
	case k < 13:
		return operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset, ReadCommitted: committed}}
	}
	return operation.Op{F: operation.Poll, Ask: operation.Ask{
		Strategy: op.AtOffset, At: operation.At(r.Int64N(w.end+1) * r.Int64N(2)), Max: number(1 + r.IntN(9)), ReadCommitted: committed,
		Wire: &operation.Wire{Replica: 1 + r.Uint32N(2)},
	}}
}

func (w *cleanerWorld) sees(o *operation.Op) { w.clock = max(w.clock, o.Call) }

func (w *cleanerWorld) does(o *operation.Op, r *rand.Rand) {
	for len(w.unmarked) > 0 && r.IntN(3) > 0 {
		w.marked[w.unmarked[0]], w.unmarked = true, w.unmarked[1:]
		w.end++
	}
	for replica := range w.replicas {
		if w.compacts && r.IntN(3) == 0 {
			w.clean(replica)
		}
	}
	_, ended := w.decided[o.Ask.Transaction]
	switch {
	case o.F == operation.Append && ended:
		o.Answer.Code = op.Transient
	case o.F == operation.Append:
		for replica := range w.replicas {
			w.replicas[replica] = append(w.replicas[replica], storedRecord{Ask: o.Ask, offset: w.end})
		}
		o.Answer.Position = operation.At(w.end)
		w.end++
	case o.F == operation.EndTransaction:
		w.decided[o.Ask.Transaction], w.unmarked = *o.Ask.Committed, append(w.unmarked, o.Ask.Transaction)
	case o.F == operation.ListOffsets:
		o.Answer.Position = operation.At(w.readable(0, o.Ask.ReadCommitted))
	default:
		w.fetch(o, int(o.Ask.Wire.Replica-1))
	}
}

func (w *cleanerWorld) has(defect broker.Class, replica int) bool {
	return w.defect == defect && replica == 1
}

// readable returns the high watermark, or the last stable offset.
func (w *cleanerWorld) readable(replica int, committed bool) int64 {
	for _, s := range w.replicas[replica] {
		if committed && s.Transaction != "" && (!w.marked[s.Transaction] || w.has(broker.ReaderStuck, replica)) {
			return s.offset
		}
	}
	return w.end
}

func (w *cleanerWorld) isAborted(s storedRecord) bool {
	return s.Transaction != "" && !w.decided[s.Transaction]
}

func (w *cleanerWorld) fetch(o *operation.Op, replica int) {
	a, end := &o.Answer, w.readable(replica, o.Ask.ReadCommitted)
	for _, s := range w.replicas[replica] {
		hidden := w.isAborted(s) && !w.has(broker.UncommittedRead, replica) || s.Transaction != "" && w.has(broker.HiddenCommit, replica)
		if s.offset < o.Ask.At.Offset || s.offset >= end || hidden && o.Ask.ReadCommitted {
			continue
		}
		a.Records = append(a.Records, operation.Record{At: operation.At(s.offset), Payload: s.Payloads[0]})
		if len(a.Records) == int(*o.Ask.Max) {
			end = s.offset + 1
		}
	}
	a.ResumeAt = new(max(end, o.Ask.At.Offset))
}

// clean is one pass. A tombstone's clock starts at a later time than any call that the world has seen.
func (w *cleanerWorld) clean(replica int) {
	const longestStep = 1 << 4
	stable, last := w.readable(0, true), map[string]storedRecord{}
	for _, s := range w.replicas[replica] {
		if s.offset < stable && !w.isAborted(s) {
			last[s.Subject] = s
		}
	}
	var kept []storedRecord
	for _, s := range w.replicas[replica] {
		switch newest := last[s.Subject]; {
		case s.offset >= stable:
		case w.has(broker.DeletedKey, replica) && newest.Tombstone:
			if s.Tombstone {
				continue
			}
		case w.isAborted(s), s.offset < newest.offset, s.expires != 0 && s.expires <= w.clock:
			continue
		case s.Tombstone && s.expires == 0:
			s.expires = w.clock + min(w.retention, 1)*longestStep + w.retention
		}
		kept = append(kept, s)
	}
	w.replicas[replica] = kept
}

// withTransactions completes a history of a cleanerWorld as a reader would.
func withTransactions(ops []operation.Op) []operation.Op {
	for i := range ops {
		if o := &ops[i]; o.Answer.Code == op.Transient {
			o.Outcome, o.Answer = operation.NoEffect, operation.Answer{}
		}
	}
	operation.LinkTransactions(ops)
	return ops
}

// Each harm is found in random orders of transactions, passes and reads, and is not taken for another.
func TestHarmsOfACleaner(t *testing.T) {
	for _, class := range []broker.Class{broker.DeletedKey, broker.UncommittedRead, broker.HiddenCommit, broker.ReaderStuck} {
		var limits history.Limits
		if class == broker.DeletedKey { // with three keys, a pass would soon remove the evidence of the others
			limits.PerSubject = 1
		}
		w, found, runs := cleaning("kafka", limits, class), uint64(0), 10*seedCount()
		for seed := range runs {
			ops, c := w.record(rand.New(rand.NewPCG(seed, 5)), 2, 60, 0), w.with(find(t, w.name))
			c.MaxPurgeDelay = "60" // of a marker
			rep, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{})
			require.NoError(t, err)
			if rep.Total.Verdict != verdict.Fail {
				continue
			}
			var classes []broker.Class
			for _, v := range rep.Partitions[0].Violations {
				classes = append(classes, v.Class)
			}
			require.True(t, slices.Contains(classes, class), "%s, seed %d: %s%s", class, seed, rep.Total.Reason, listing(ops))
			found++
		}
		require.Greater(t, found, runs/3, class)
	}
}

func TestBookmarksOfTransactions(t *testing.T) {
	const (
		before = "process,call,return,f,key,at,position,transactional_id,committed\np,1,2,OffsetCommit,g,1,,,\np,3,4,OffsetCommit,g,5,,x,\n"
		commit = "p,7,8,EndTxn,,,,x,true\n"
		unsure = "p,7,,EndTxn,,,,x,true\n"
		calm   = "nemesis,9,9,settled,,,,,\n"
	)
	read := func(time, offset int) string {
		return fmt.Sprintf("c,%d,%d,OffsetFetch,g,,%d,,\n", time, time+1, offset)
	}
	for rows, want := range map[string]verdict.Verdict{
		read(5, 1) + commit + read(10, 1) + read(12, 5):             verdict.Pass,
		read(5, 5) + commit:                                         verdict.Fail,
		commit + read(10, 1):                                        verdict.Undecided,
		commit + calm + read(10, 1):                                 verdict.Fail,
		commit + read(10, 5) + read(12, 1):                          verdict.Fail,
		"p,7,8,EndTxn,,,,x,false\n" + read(10, 5):                   verdict.Fail,
		unsure + read(10, 1) + read(12, 5):                          verdict.Pass,
		"q,5,6,OffsetCommit,g,7,,,\n" + commit + calm + read(10, 7): verdict.Pass,
		"q,5,6,OffsetCommit,g,7,,,\n" + commit + calm + read(10, 5): verdict.Fail,
		"p,5,6,OffsetCommit,g,9,,x,\n" + commit + read(10, 5):       verdict.Fail,
	} {
		report, err := Check(t.Context(), strings.NewReader(before+rows), "kafka")
		require.NoError(t, err)
		require.Equal(t, want, report.Total.Verdict, "%s%s", rows, report.Total.Reason)
	}
}
