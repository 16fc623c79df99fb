package probe

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/verdict"
)

// plantings is the number of violations of each kind that a test edits into a broker's history.
const plantings = 10

// A planter returns edits, each of which plants one kind of violation in a recorded history. An
// edit changes every reply that the simulated bug would have changed, so that the checker cannot
// find the violation through an unrelated inconsistency.
type planter func(*recording) (edits []func())

func plantersFor(target string) map[string]planter {
	planters := map[string]planter{
		"purged message pulled": plantPurgedMessage,
		"append missing":        plantMissingAppend,
		"one too many deleted":  plantExcessDeletion,
		"old bookmark back":     plantOldBookmark,
		"consumer starved":      plantStarvation,
	}
	if target == "nats" {
		delete(planters, "old bookmark back") // it has no bookmarks
	}
	return planters
}

// TestPlantedViolations records a passing history under faults, and requires the checker to
// reject it after each of many edits.
func TestPlantedViolations(t *testing.T) {
	suite.Nightly(t) // no write of the broker may meet one of its own races
	for _, name := range []string{"nats", "nats:3", "kafka", "kafka:3"} {
		t.Run(name, func(t *testing.T) {
			suite.E2E(t, name)
			r, history := passingHistory(t, name)
			check := func(t *testing.T, edited *recording) verdict.Result {
				report, err := contract.Check(t.Context(), bytes.NewReader(edited.encode(t)), r.Semantics, r.Allow...)
				require.NoError(t, err)
				return report.Total
			}
			require.Equal(t, verdict.Pass, check(t, parseRecording(t, history)).Verdict)
			for kind, plant := range plantersFor(r.Target) {
				t.Run(kind, func(t *testing.T) {
					sites := len(plant(parseRecording(t, history)))
					for _, site := range rand.New(rand.NewPCG(r.Seed, 0)).Perm(sites)[:plantings] {
						edited := parseRecording(t, history)
						plant(edited)[site]()
						if got := check(t, edited); got.Verdict != verdict.Fail {
							t.Errorf("site %d of %d: %s %s", site, sites, got.Verdict, got.Reason)
							keep(t, edited.encode(t), name+"-"+kind+"-"+strconv.Itoa(site))
						}
					}
					t.Logf("planted at %d of %d sites", plantings, sites)
				})
			}
		})
	}
}

// passingHistory returns a probe, and a passing history of it in which violations can be planted. It tries a few
// seeds, because the brokers' writes have bugs under these faults, and because a purge whose outcome stays
// unknown leaves few places where an edit is certainly a violation.
func passingHistory(t *testing.T, name string) (*Result, []byte) {
	o := brokerOptions(t, name)
	o.Clients, o.Rate, o.Duration, o.SettleInterval = 4, 60, 30*time.Second, 250*time.Millisecond
	o.Faults, o.FaultInterval = []string{"kill-one", "pause", "restart"}, 500*time.Millisecond
	if o.Target == "kafka" {
		o.FaultInterval = 2 * time.Second // each restart takes seconds
	}
	if name == "nats:3" {
		o.Faults = []string{"kill-one", "restart", "pause", "restart"} // restarts of all nodes bring fences
	}
	if name == "kafka" {
		o.Faults = o.Faults[1:] // a kill undoes the deletions of a single server
	}
	for o.Seed = 1; ; o.Seed++ {
		r := mustRun(t, o)
		t.Logf("seed %d: %s %s; %+v; faults %v", o.Seed, r.Verdict, r.Reason, r.Counts, r.Effective())
		history, usable := withoutStaleReads(t, r)
		for _, plant := range plantersFor(o.Target) {
			usable = usable && len(plant(parseRecording(t, history))) >= plantings
		}
		if usable {
			return r, history
		}
		keep(t, readFile(t, r.Out, HistoryFile), name+"-seed-"+strconv.Itoa(int(o.Seed)))
		require.Less(t, o.Seed, uint64(5), "no probe passed with enough sites")
	}
}

// withoutStaleReads returns a probe's history, and whether it passes. From that of a Kafka cluster it first removes
// the reads that the checker rejects, up to one operation in a hundred. A paused leader and a new coordinator both
// answer from old state (docs/bugs/README.md), and on a busy machine nearly every probe meets one of them.
func withoutStaleReads(t *testing.T, r *Result) (history []byte, passes bool) {
	history = readFile(t, r.Out, HistoryFile)
	if r.Verdict != verdict.Fail || r.Target != "kafka" || r.Nodes == 1 {
		return history, r.Verdict == verdict.Pass
	}
	for range r.Operations / 100 {
		report, err := contract.Check(t.Context(), bytes.NewReader(history), r.Semantics, r.Allow...)
		require.NoError(t, err)
		line := report.Partitions[0].Line
		if line == 0 {
			return history, report.Total.Verdict == verdict.Pass
		}
		edited := parseRecording(t, history)
		reads := edited.where(func(o *recordedOp) bool {
			return o.call == edited.events[line-1] && (o.is("poll") || o.is("list-offsets") || o.is("get-bookmark"))
		})
		if len(reads) == 0 {
			break
		}
		t.Logf("removing the %s at time %d: %s", reads[0].call.F, reads[0].call.Time, report.Total.Reason)
		reads[0].call.Type, reads[0].reply.Type = "", ""
		history = edited.encode(t)
	}
	return history, false
}

// stored is an acknowledged message.
type stored struct {
	record
	append *recordedOp
}

func (r *recording) messages() map[int64]stored {
	all := map[int64]stored{}
	for _, o := range r.where(func(o *recordedOp) bool { return o.is("append") && o.succeeded() }) {
		for i, p := range o.call.Value.Payloads {
			at := *o.reply.Value.Position + int64(i)
			all[at] = stored{record{at, p}, o}
		}
	}
	return all
}

// untouched reports whether a message was acknowledged before a read, and no purge can have removed it.
func (r *recording) untouched(m stored, read *recordedOp) bool {
	return m.append != nil && m.append.until < read.call.Time && len(r.during(m.append.call.Time, read.until, (*recordedOp).purges)) == 0
}

// consumes reports whether a poll is that of a consumer. Kafka's consumers read by offset.
func (r *recording) consumes(o *recordedOp) bool {
	return o.is("poll") && o.reply.Type == "ok" && (o.call.Value.Strategy == "next" || r.events[0].Value.Semantics == "kafka")
}

// hide removes messages from the replies of some polls, and the acks that those led to.
func (r *recording) hide(polls func(*recordedOp) bool, hidden func(record) bool) {
	undelivered := map[[2]string]bool{}
	for _, o := range r.ops {
		ask := &o.call.Value
		if (o.is("settle") || o.is("return")) && undelivered[[2]string{ask.Key, ask.Payloads[0]}] {
			o.call.Type, o.reply.Type = "", ""
		}
		if o.is("poll") && polls(o) {
			o.reply.Value.Records = slices.DeleteFunc(o.reply.Value.Records, func(m record) bool {
				undelivered[[2]string{ask.Key, m.Payload}] = hidden(m)
				return hidden(m)
			})
		}
	}
}

// plantPurgedMessage returns edits that each deliver a purged message to a consumer, at a time when
// the broker has caught up.
func plantPurgedMessage(r *recording) (edits []func()) {
	messages := r.messages()
	var start int64
	for _, o := range r.where(func(o *recordedOp) bool { return o.settled != 0 && o.reply.Type == "ok" }) {
		ask, reply := &o.call.Value, &o.reply.Value
		if ask.Which == "earliest" {
			start = *reply.Position
		}
		if !r.consumes(o) {
			continue
		}
		m, purged := messages[start-1], true
		if ask.At != nil {
			m, purged = messages[*ask.At], reply.Code == "offset-out-of-range"
		}
		if purged && m.append != nil && m.append.until < o.call.Time && (ask.Subject == "" || ask.Subject == m.append.call.Value.Subject) {
			edits = append(edits, func() { reply.Code, reply.Records = "", append([]record{m.record}, reply.Records...) })
		}
	}
	return edits
}

// plantMissingAppend hides a message from every reader.
func plantMissingAppend(r *recording) (edits []func()) {
	messages, seen := r.messages(), map[record]bool{}
	shortPolls := slices.Contains(r.events[0].Value.Allow, "short-polls")
	for _, o := range r.where(func(o *recordedOp) bool { return o.is("poll") && o.call.Value.Strategy == "offset" }) {
		got := o.reply.Value.Records
		for i, m := range got {
			// A Kafka poll that ends early may be merely short. Under short-polls, a settled one only must not be empty.
			certain := i < len(got)-1 || !r.consumes(o) || o.settled != 0 && (!shortPolls || len(got) == 1)
			if certain && !seen[m] && r.untouched(messages[m.At], o) {
				seen[m] = true
				edits = append(edits, func() { r.hide(func(*recordedOp) bool { return true }, func(x record) bool { return x == m }) })
			}
		}
	}
	return edits
}

// plantExcessDeletion returns edits that each make a purge appear to delete one message too many:
// the request and the reply cover one message fewer, but later reads are unchanged.
func plantExcessDeletion(r *recording) (edits []func()) {
	messages := r.messages()
	for i, o := range r.ops {
		ask, reply := &o.call.Value, &o.reply.Value
		if !o.purges() || !o.succeeded() || ask.At == nil && ask.Keep == nil || ask.Subject != "" {
			continue
		}
		next := slices.IndexFunc(r.ops[i:], func(x *recordedOp) bool {
			return x.call.Value.Which == "earliest" && x.succeeded() && x.call.Time > o.until
		})
		if next < 0 {
			continue
		}
		start := *r.ops[i+next].reply.Value.Position
		m := messages[start-1]
		if m.append == nil || m.append.until > o.call.Time || m.At < 2 || ask.At != nil && *ask.At != start {
			continue
		}
		if len(r.during(m.append.call.Time, r.ops[i+next].until, (*recordedOp).purges)) == 1 {
			edits = append(edits, func() {
				if ask.Keep != nil {
					*ask.Keep++
				}
				for _, n := range []*int64{ask.At, reply.Position, reply.Count} {
					if n != nil {
						*n--
					}
				}
			})
		}
	}
	return edits
}

// plantOldBookmark returns edits that each make reads return the previous value of a stored
// consumer offset, until that offset next changes.
func plantOldBookmark(r *recording) (edits []func()) {
	previous := map[string]*recordedOp{}
	for _, o := range r.where(func(o *recordedOp) bool { return o.is("store-bookmark") && o.succeeded() }) {
		key, old := o.call.Value.Key, previous[o.call.Value.Key]
		if previous[key] = o; old == nil || *old.call.Value.At == *o.call.Value.At {
			continue
		}
		changes := func(x *recordedOp) bool {
			return x.call.Value.Key == key && (x.is("store-bookmark") || x.is("delete-bookmark"))
		}
		reads := r.where(func(x *recordedOp) bool {
			return x.is("get-bookmark") && x.call.Value.Key == key && x.succeeded() && x.call.Time > o.until
		})
		n := slices.IndexFunc(reads, func(x *recordedOp) bool { return len(r.during(o.call.Time, x.until, changes)) > 1 })
		if n > 0 {
			edits = append(edits, func() {
				for _, read := range reads[:n] {
					read.reply.Value.Position = old.call.Value.At
				}
			})
		}
	}
	return edits
}

// plantStarvation returns edits that each leave one consumer without any message, starting at a
// time when the broker has caught up.
func plantStarvation(r *recording) (edits []func()) {
	messages := r.messages()
	for _, o := range r.where(func(o *recordedOp) bool { return o.settled != 0 && r.consumes(o) }) {
		got := o.reply.Value.Records
		if len(got) == 0 || !r.untouched(messages[got[len(got)-1].At], o) {
			continue
		}
		since := messages[got[len(got)-1].At].append.call.Time
		edits = append(edits, func() {
			r.hide(func(x *recordedOp) bool {
				return r.consumes(x) && x.call.Value.Key == o.call.Value.Key && x.call.Time > since
			}, func(record) bool { return true })
		})
	}
	return edits
}
