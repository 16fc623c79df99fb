package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// removalRun tells a checker that op 2 appends the message x, and that op 3, of the given kind, removes it.
type removalRun struct {
	*Checker
	kind op.Kind
}

func newRemovalRun(policy replica.Policy, kind op.Kind) removalRun {
	r := removalRun{New(1, 1, 2), kind}
	r.Policy(policy)
	r.apply(0, 3)
	r.Returned(1, 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{"x"}}, &op.Reply{Position: op.Position{Incarnation: 1}})
	return r
}

func (r removalRun) apply(in op.Incarnation, through op.Number) {
	for _, e := range []observe.Event{
		{Op: 2, Kind: "append", Asks: op.Append, Count: 1, End: 1},
		{Op: 3, Kind: "advance", Asks: r.kind, Offset: 1, Start: 1, End: 1},
	}[:through-1] {
		e.Replica, e.Term, e.Incarnation = 1, 2, in
		for _, e.Action = range []observe.Action{observe.Commit, observe.Materialize} {
			r.parts[0].replicas[1].last = e.Op - 1
			r.Observe(e)
		}
	}
}

func (r removalRun) acknowledge(in op.Incarnation) {
	r.Returned(2, 0, &op.Request{Kind: r.kind}, &op.Reply{Position: op.Position{Incarnation: in, Offset: 1}})
}

// continueFrom starts incarnation 2 with the ops through the given one.
func (r removalRun) continueFrom(last op.Number) {
	r.apply(2, last)
	r.Observe(observe.Event{Action: observe.NewIncarnation, Replica: 1, Incarnation: 2, Op: last, Count: 2, Key: "i1:g0:0"})
}

// poll begins a poll, and returns a function that answers it with a message at offset 0.
func (r removalRun) poll(in op.Incarnation, payload op.Payload) (answer func()) {
	q := &op.Request{Kind: op.Poll, Strategy: op.Next}
	r.Invoked(1, q)
	return func() {
		r.Returned(3, 1, q, &op.Reply{Position: op.Position{Incarnation: in}, Count: 1, Records: []op.Record{{Payload: payload}}})
	}
}

// failed returns the checks of AckedRemovalStays that have failed.
func (r removalRun) failed() (checks []string) {
	for _, v := range r.Violations() {
		if v.Property == "AckedRemovalStays" {
			checks = append(checks, v.Check)
		}
	}
	for _, v := range r.Waived() {
		checks = append(checks, v.Check+", waived")
	}
	return checks
}

var (
	bothReplicated     = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}
	messagesReplicated = replica.Policy{Messages: replica.Replicated}
	returned           = []string{"removed-message-returned"}
)

func TestOnlyLaterPollsMustMissARemovedMessage(t *testing.T) {
	r := newRemovalRun(bothReplicated, op.DeleteRecords)
	answer := r.poll(1, "x")
	r.acknowledge(1)
	answer()
	require.Empty(t, r.failed())
	r.poll(1, "x")()
	require.Equal(t, returned, r.failed(), "the policy excuses nothing within an incarnation")
}

func TestWhichRemovalsAnIncarnationMayUndo(t *testing.T) {
	for _, tc := range []struct {
		name    string
		policy  replica.Policy
		kind    op.Kind
		last    op.Number // of the new incarnation's log
		forced  bool
		payload op.Payload
		want    []string
	}{
		{"a replicated purge", bothReplicated, op.Purge, 2, false, "x", []string{"purge-lost, waived"}},
		{"a replicated deletion", messagesReplicated, op.DeleteRecords, 2, false, "x", []string{"deletion-lost, waived"}},
		{"a purge takes the stricter policy", messagesReplicated, op.Purge, 2, false, "x", returned},
		{"a persisted deletion", replica.Policy{Bookmarks: replica.Replicated}, op.DeleteRecords, 2, false, "x", returned},
		{"an operator gives it up", replica.Policy{}, op.Purge, 2, true, "x", []string{"purge-lost, waived"}},
		{"the removal has survived", bothReplicated, op.Purge, 3, false, "x", returned},
		{"a new message has the old offset", bothReplicated, op.Purge, 1, false, "y", nil},
	} {
		r := newRemovalRun(tc.policy, tc.kind)
		r.acknowledge(1)
		if tc.forced {
			r.Forced(0)
		}
		r.continueFrom(tc.last)
		r.poll(2, tc.payload)()
		require.Equal(t, tc.want, r.failed(), tc.name)
	}
}

func TestLostRemovalExcusesNoLaterOne(t *testing.T) {
	r := newRemovalRun(bothReplicated, op.Purge)
	r.acknowledge(1)
	r.continueFrom(2)
	r.acknowledge(2)
	r.poll(2, "x")()
	require.Equal(t, returned, r.failed())
}
