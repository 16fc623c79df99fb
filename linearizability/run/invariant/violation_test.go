package invariant

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

func TestFieldsOfAStaleRead(t *testing.T) {
	c := New(3, 1, 1)
	c.Answered(7, 2, &op.Request{Kind: op.Poll, Strategy: op.First, Max: 5}, &op.Reply{Count: 1}, 40, 45)
	require.Equal(t, []Violation{{
		Property: "NoHiddenFresh", Check: "stale-read", At: 7, Replica: 2, Action: observe.Answer, Op: 40, OtherOp: 45,
		Request: "poll first max 5", Expected: "45", Actual: "40",
		Text: "served poll from the state at op 40, but op 45 was committed before the request was sent; " +
			"it has sent no new ReadIndex round since that commit, so none confirmed its leadership for this read",
	}}, c.Violations())
}

func TestFieldsOfAReusedPosition(t *testing.T) {
	c := New(3, 1, 1)
	for _, payload := range []op.Payload{"m1.....", "m2.........................."} {
		c.Returned(7, 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{payload}}, &op.Reply{Position: op.Position{Incarnation: 1, Generation: 3}})
	}
	require.Equal(t, Violation{
		Property: "OffsetUnique", Check: "position-reused", At: 7, Generation: 3, Request: "append m2", Expected: "m1", Actual: "m2",
		Text: "position i1:g3:0 holds m2, but held m1 earlier",
	}, c.Violations()[0])
}

// unusable is a replica that has rejoined without its log.
type unusable struct{ *remembering }

func (unusable) Report() replica.Report {
	return replica.Report{Suspect: errors.New("unclean shutdown"), Unusable: errors.New("bad frame")}
}

func TestLostLogNamesTheErrorAndTheFault(t *testing.T) {
	c, m := promising()
	c.Faults(func(int) string { return "a crash in journal.begin" })
	trial := &sim.Recovery{Failure: "a power loss", Member: unusable{m}, Live: m.v}
	m.v = replica.View{Member: 9, Joining: true}
	c.Probed(9, 1, 0, trial)
	v := c.Violations()[0]
	require.Equal(t, []string{"recovery-keeps-no-log", "a power loss", "bad frame", "a crash in journal.begin"}, []string{v.Check, v.Trial, v.Error, v.Fault})
	require.Contains(t, v.Text, "could use: bad frame; its last fault at a disk call was a crash in journal.begin")
}

func TestViolationIsExpectedOnlyAfterItsCause(t *testing.T) {
	type reset struct {
		replica int
		gen     op.Generation
		floor   op.Number
	}
	for name, x := range map[string]struct {
		resets []reset // at 10 ms, in partition 0
		want   string
	}{
		"the floors agree":                    {[]reset{{1, 1, 5}, {2, 1, 5}}, ""},
		"the floors differ":                   {[]reset{{1, 1, 5}, {2, 1, 6}}, "floors-differ"},
		"a replica skips an empty generation": {[]reset{{1, 1, 5}, {1, 2, 5}, {2, 2, 5}}, ""},
		"it skips a generation with ops":      {[]reset{{1, 1, 5}, {1, 2, 7}, {2, 2, 7}}, "floors-differ"},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(3, 2, 1)
			c.Design(replica.ResetRecord)
			for _, r := range x.resets {
				for _, action := range []observe.Action{observe.SyncSegments, observe.ResetRecord} {
					c.Observe(observe.Event{Time: 10, Replica: r.replica, Action: action, Generation: r.gen, Op: r.floor})
				}
			}
			causeOf := func(check string, part op.Partition, g op.Generation, at int64) string {
				c.findCauses()
				return c.explain(&finding{Violation: Violation{Check: check, Partition: part, Generation: g, At: at}})
			}
			require.Equal(t, x.want, causeOf("position-reused", 0, 1, 20))
			require.Empty(t, causeOf("position-reused", 0, 1, 9), "before the purge")
			require.Empty(t, causeOf("position-reused", 1, 1, 20), "in another partition")
			require.Empty(t, causeOf("position-reused", 0, 0, 20), "in an earlier generation")
			require.Empty(t, causeOf("position-reused", 0, 2, 20), "after a purge whose floors agree")
			require.Empty(t, causeOf("snapshot-of-older-generation", 0, 1, 20), "a replica contradicts itself")
		})
	}
}

func TestSkippedGenerationHasTheCauseOfItsReset(t *testing.T) {
	c := New(2, 1, 1)
	c.Design(replica.ResetRecord)
	for _, reset := range []struct {
		gen    op.Generation
		floors []op.Number
	}{{2, []op.Number{5, 5}}, {4, []op.Number{7, 8}}, {6, []op.Number{9, 9}}} {
		for i, floor := range reset.floors {
			for _, action := range []observe.Action{observe.SyncSegments, observe.ResetRecord} {
				c.Observe(observe.Event{Time: 10, Replica: i + 1, Action: action, Generation: reset.gen, Op: floor})
			}
		}
	}
	c.findCauses()
	var explained []op.Generation
	for g := range op.Generation(8) {
		if c.explain(&finding{Violation: Violation{Check: "removed-message-returned", Generation: g, At: 20}}) != "" {
			explained = append(explained, g)
		}
	}
	require.Equal(t, []op.Generation{3, 4}, explained)
}

func TestFloorBeyondTheJournalExcusesNothing(t *testing.T) {
	for floor, want := range map[op.Number]string{6: "floors-differ", 7: ""} {
		c := New(3, 1, 1)
		c.Design(replica.ResetRecord)
		for id, x := range []struct{ last, floor op.Number }{{5, 5}, {6, floor}} {
			for _, action := range []observe.Action{observe.Journal, observe.ResetFrontier, observe.SyncSegments, observe.ResetRecord} {
				c.Observe(observe.Event{Replica: id + 1, Action: action, Generation: 1, Op: x.floor, Last: x.last})
			}
		}
		list := c.Violations()
		require.Equal(t, want == "", list[0].Check == "floor-is-not-journal-end")
		require.Equal(t, []string{"floors-differ", want}, []string{list[len(list)-1].Check, list[len(list)-1].Cause})
	}
}

func TestExpectedViolationsDisplaceNoOthers(t *testing.T) {
	c := New(3, 1, 1)
	c.Design(replica.ResetRecord)
	p := c.parts[0]
	for g := range op.Generation(2 * maxViolations) {
		c.occurred(scope{cause: floorsDiffer, gen: g}, 0)
		c.report(p, 0, "GenerationMonotone", "reply-lowers-generation", "expected in %d", g)
	}
	c.report(p, 0, "GenerationMonotone", "reply-lowers-generation", "a bug in %d", op.Generation(99))
	c.report(p, 1, "GenerationMonotone", "snapshot-of-older-generation", "a bug")
	list := c.Violations()
	require.Len(t, list, maxViolations+2)
	require.Equal(t, []string{"a bug in 99", "a bug"}, []string{list[0].Text, list[1].Text})
	require.Equal(t, []string{"", "", "floors-differ"}, []string{list[0].Cause, list[1].Cause, list[2].Cause})
}

func TestFailureLineNamesTheStepAndTheError(t *testing.T) {
	c := New(3, 1, 1)
	c.Promises(true, true)
	c.Sound()
	c.Observe(observe.Event{Time: 7, Replica: 2, Action: observe.Rejoin, Err: errors.New("bad frame")})
	c.Report(8, "AckDurable", &sim.Obstacle{Check: "seal-not-durable", Replica: 1, Action: observe.Boot, Trial: "a power loss", Text: "it is not sealed", Unlocated: true})
	list := c.Violations()
	require.Equal(t, "bad frame", list[0].Error)
	require.Regexp(t, `^AckDurable: replica 2, partition 0, at 7 ms, in Rejoin: lost data .*: bad frame$`, list[0].String())
	require.Equal(t, "AckDurable: replica 1, partition 0, at 8 ms, in Boot: after a power loss at this point: it is not sealed", list[1].String())
}

// A trial recovery that inherits a wrong state from the live replica must not get the blame.
func TestLiveReplicaIsReportedBeforeItsTrial(t *testing.T) {
	c, m := promising()
	c.Booted(8, 1, 0, m)
	require.Empty(t, c.Violations())
	c.Observe(observe.Event{Time: 9, Replica: 1, Action: observe.Checkpoint})
	m.bookmarks = []engine.BookmarkEntry{{Position: op.Position{Incarnation: 9}}}
	c.Probed(9, 1, 0, &sim.Recovery{Failure: "a power loss", Member: m, Live: m.v})
	list := c.Violations()
	require.Equal(t, []string{"", "Checkpoint", "a power loss"}, []string{list[0].Trial, string(list[0].Action), list[len(list)-1].Trial})
}

// A replica that forgets a purge repeats it with another floor. That is a bug, and not the cause floors-differ.
func TestForgottenPurgeExcusesNothing(t *testing.T) {
	r := newResets()
	r.purges(1, 1, 5)
	r.c.resetBooted(r.c.parts[0], 1, &replica.View{})
	r.purges(1, 1, 9)
	r.seen("a", at(1, 0))
	r.seen("b", at(1, 0))
	require.Contains(t, r.found(), "OffsetUnique")
	for _, v := range r.c.Violations() {
		require.Empty(t, v.Cause, v.Check)
	}
}
