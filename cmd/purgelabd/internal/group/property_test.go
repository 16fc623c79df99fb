package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumer is a simulated group member that follows Kafka's protocol, but may stall for any time.
type consumer struct {
	instance   *string
	id         string
	generation int32
	joined     *kmsg.JoinGroupResponse // not nil between JoinGroup and SyncGroup
	active     bool                    // it has an assignment and knows of no rebalance
	owns       []int32
	waiting    Ticket
}

// world simulates a group of consumers, and tracks what the coordinator's answers imply about its
// state.
type world struct {
	*driver
	random     *rand.Rand
	consumers  []*consumer
	generation int32            // the highest in any answer
	owner      map[int32]string // the member that was last given each partition
	commits    map[int32]int64  // the last acknowledged
	accepted   int
	delayed    []*kmsg.OffsetCommitRequest
}

func (w *world) join(c *consumer) {
	req := joinRequest(c.id)
	req.Version, req.InstanceID = int16(3+6*w.random.IntN(2)), c.instance
	if c.instance != nil {
		req.Version = 9
	}
	c.waiting = w.step(req)
}

// act makes a consumer take its next step.
func (w *world) act(c *consumer) {
	switch {
	case c.waiting != 0:
	case c.joined != nil:
		req := &kmsg.SyncGroupRequest{Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation}
		for i, m := range c.joined.Members {
			var partitions []int32
			for p := i; p < 4; p += len(c.joined.Members) {
				partitions = append(partitions, int32(p))
			}
			req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: assignment("t", partitions...)})
		}
		c.joined, c.waiting = nil, w.step(req)
	case c.active:
		c.waiting = w.step(&kmsg.HeartbeatRequest{Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.generation})
	default:
		c.owns = nil
		w.join(c)
	}
	w.deliver()
}

func (w *world) deliver() {
	w.flush()
	for _, c := range w.consumers {
		var code int16
		switch resp := w.answers[c.waiting].(type) {
		case nil:
			continue
		case *kmsg.JoinGroupResponse:
			if code = resp.ErrorCode; code == kerr.MemberIDRequired.Code {
				c.id = resp.MemberID
			} else if code == 0 {
				require.GreaterOrEqual(w, resp.Generation, w.generation, "generations never fall")
				c.id, c.generation, c.joined, w.generation = resp.MemberID, resp.Generation, resp, resp.Generation
			}
		case *kmsg.SyncGroupResponse:
			if code = resp.ErrorCode; code == 0 {
				var a kmsg.ConsumerMemberAssignment
				require.NoError(w, a.ReadFrom(resp.MemberAssignment))
				c.active, c.owns = true, a.Topics[0].Partitions
				for _, p := range c.owns {
					w.owner[p] = c.id
				}
			}
		case *kmsg.HeartbeatResponse:
			code = resp.ErrorCode
			c.active = code == 0
		}
		if c.waiting = 0; code == kerr.UnknownMemberID.Code || code == kerr.FencedInstanceID.Code {
			c.id = ""
		}
	}
}

// commit sends a consumer's offset commit, which the network may delay for any time.
func (w *world) commit(c *consumer) {
	if len(c.owns) == 0 {
		return
	}
	p, offset := c.owns[w.random.IntN(len(c.owns))], w.random.Int64N(1000)
	req := commitRequest("g", c.id, c.generation, p, offset, strings.Repeat("m", maxMetadataBytes))
	req.InstanceID = c.instance
	switch n := w.random.IntN(8); {
	case n == 0:
		w.delayed = append(w.delayed, req)
	case n == 1 && len(w.delayed) > 0:
		w.receive(w.delayed[w.random.IntN(len(w.delayed))])
	default:
		w.receive(req)
	}
}

// receive delivers an offset commit and checks fencing: the commit may be accepted only if no
// generation has begun since it was sent, and no other member has been given the partition.
func (w *world) receive(req *kmsg.OffsetCommitRequest) {
	if p := req.Topics[0].Partitions[0]; commitError(w.do(req)) == nil {
		require.Equal(w, w.owner[p.Partition], req.MemberID)
		require.Equal(w, w.generation, req.Generation)
		w.commits[p.Partition] = p.Offset
		w.accepted++
	}
}

func (w *world) disturb(c *consumer) {
	switch w.random.IntN(7) {
	case 0, 1:
		w.wait(Millis(w.random.IntN(session + session/2)))
	case 2: // the client restarts, and its earlier process may go on
		w.consumers = append(w.consumers, &consumer{instance: c.instance})
		if len(w.consumers) > 5 {
			w.consumers = w.consumers[1:]
		}
	case 3: // an administrator removes it
		w.do(&kmsg.LeaveGroupRequest{Group: "g", MemberID: c.id})
	case 4: // its request times out
		c.waiting, c.active = 0, false
	case 5: // the coordinator fails, perhaps in the middle of a compaction
		w.logBytes += 1 << 30
		if w.Compact() {
			copied := w.Ready().Records
			w.log = append(w.log, copied[:w.random.IntN(len(copied)+1)]...)
		}
		fallthrough
	case 6:
		w.failOver()
		for _, c := range w.consumers {
			c.waiting = 0
		}
	}
	w.deliver()
}

// check requires the coordinator to return the acknowledged offsets, and a new coordinator that
// replays the log to reach the same state.
func (w *world) check() {
	for p := range int32(4) {
		want, ok := w.commits[p]
		if !ok {
			want = -1
		}
		require.Equal(w, want, w.fetch("g", p).Offset)
	}
	next := w.load()
	require.Equal(w, w.commitBytes, next.commitBytes)
	if g := w.groups["g"]; g != nil && g.state == stable {
		describe := &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}
		require.Equal(w, w.describe(describe), next.describe(describe))
		require.Equal(w, w.memberBytes-len(g.pending)*entryBytes, next.memberBytes)
	}
}

// settle checks liveness: once the disturbances end, the running consumers must divide all
// partitions among them.
func (w *world) settle() {
	seen := map[string]bool{}
	w.consumers = slices.DeleteFunc(w.consumers, func(c *consumer) bool { // processes of one instance fence each other
		repeated := c.instance != nil && seen[*c.instance]
		seen[orEmpty(c.instance)] = true
		return repeated
	})
	for range 30 {
		for _, c := range w.consumers {
			w.act(c)
		}
		w.wait(session / 4)
		w.deliver()
	}
	var owned []int32
	for _, c := range w.consumers {
		require.True(w, c.active)
		owned = append(owned, c.owns...)
	}
	require.ElementsMatch(w, []int32{0, 1, 2, 3}, owned)
	require.Len(w, w.groups["g"].members, len(w.consumers))
}

func simulate(t *testing.T, seed uint64) *world {
	w := &world{
		driver: newDriver(t), random: rand.New(rand.NewPCG(seed, 0)), owner: map[int32]string{}, commits: map[int32]int64{},
		consumers: []*consumer{{}, {}, {instance: new("static")}},
	}
	for i := range 600 {
		switch c, n := w.consumers[w.random.IntN(len(w.consumers))], w.random.IntN(20); {
		case n == 0:
			w.disturb(c)
		case n < 10:
			w.commit(c)
		default:
			w.act(c)
		}
		if i%50 == 0 {
			w.check()
		}
	}
	w.settle()
	w.check()
	return w
}

func TestRandomConsumers(t *testing.T) {
	var generations, commits, compacted int
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := simulate(t, seed)
			generations, commits, compacted = generations+int(w.generation), commits+w.accepted, compacted+int(min(w.start, 1))
		})
	}
	t.Logf("%d generations, %d accepted commits, %d runs with a compaction", generations, commits, compacted)
	require.Positive(t, compacted)
	require.Equal(t, simulate(t, 1).log, simulate(t, 1).log, "one seed gives the same records")
}
