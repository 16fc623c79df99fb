package sim

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Obstacle is the reason why a cluster has not converged, or has not answered a client. A field that does
// not apply is zero.
type Obstacle struct {
	Check     string // names the condition, as in "no-leader"
	Text      string
	Replica   int
	Partition op.Partition
	Plane     bool // it concerns the metadata plane
	// Op and Generation are the replica's last applied op and its generation.
	Op         op.Number
	Generation op.Generation
	Request    *op.Request
	// Err is the error on which the replica has stopped, or that makes it retry its work.
	Err error
	// Action is the replica's step, and Trial the failure that a copy of its disk suffered.
	Action observe.Action
	Trial  string
	// Unlocated is set if Text names neither the replica nor the time.
	Unlocated bool
}

func obstacle(check string, id, p int, format string, args ...any) *Obstacle {
	return &Obstacle{Check: check, Replica: id, Partition: op.Partition(p), Text: fmt.Sprintf(format, args...)}
}

func planeObstacle(check string, id int, format string, args ...any) *Obstacle {
	return &Obstacle{Check: check, Replica: id, Plane: true, Text: fmt.Sprintf(format, args...)}
}

// replicaObstacle returns an obstacle that includes the progress of a running replica, and the error that
// keeps it from making more, or else what it waits for.
func (f *fleet) replicaObstacle(check string, id, p int, format string, args ...any) *Obstacle {
	o, m := obstacle(check, id, p, format, args...), f.Member(id, p)
	v := m.View()
	o.Op, o.Generation, o.Err = v.Facts.Applied, v.Facts.Generation, v.Outage
	if r, ok := m.(interface{ Retrying() error }); ok && o.Err == nil {
		o.Err = r.Retrying()
	}
	if o.Err != nil {
		o.Text += fmt.Sprintf("; replica %d keeps failing with: %v", id, o.Err)
	} else {
		o.Text += fmt.Sprintf("; replica %d %s", id, describeWait(m))
	}
	return o
}

// describeGroup returns a clause for each replica of a partition that says what it waits for.
func (f *fleet) describeGroup(p int) (clauses string) {
	for id := 1; id <= f.o.Replicas; id++ {
		if m := f.Member(id, p); m != nil {
			clauses += fmt.Sprintf("; replica %d %s", id, describeWait(m))
		} else {
			clauses += fmt.Sprintf("; replica %d is down%s", id, describeError(f.machines[id].stoppedBy))
		}
	}
	return clauses
}

// describeWait says what a running replica waits for, and gives its last error.
func describeWait(m Member) string {
	r, ok := m.(interface {
		WaitsFor() []string
		LastError() error
	})
	if !ok {
		return "is running"
	}
	return "waits for " + cmp.Or(strings.Join(r.WaitsFor(), " and for "), "nothing") + describeError(r.LastError())
}

func describeError(last error) string {
	if last == nil {
		return ""
	}
	return fmt.Sprintf(" (last error: %v)", last)
}

// Waiting describes the request of a client that waits for its reply, and the state of the leader that
// owes it. It returns nil if no client waits.
func (c *Cluster) Waiting() *Obstacle {
	cl := c.Clients.longestWaiting()
	if cl == nil {
		return nil
	}
	r := cl.current().Request
	p := int(r.Partition)
	check, outcome := "request-ignored", "no leader has answered it"
	if cl.refusal != op.OK {
		check, outcome = "request-refused", fmt.Sprintf("its last refusal by a leader was %v", cl.refusal)
	}
	text := fmt.Sprintf("client %d has waited %d ms for its %v request to partition %d; %s", cl.id, (c.now-cl.began)/Millisecond, r.Kind, p, outcome)
	var o *Obstacle
	switch id := c.Leader(p); {
	case cl.asked != nil:
		o = planeObstacle("command-unanswered", c.MetaLeader(), "%s; it awaits the metadata plane's reply to a %v command", text, cl.asked.Kind)
	case id == 0:
		o = obstacle(check, 0, p, "%s; the partition has no leader%s", text, c.describeGroup(p))
	default:
		o = c.replicaObstacle(check, id, p, "%s; replica %d leads, and %s", text, id, c.describeLeader(id, p))
	}
	o.Request = r
	return o
}

// describeLeader lists the parts of a leader's state that can make it delay or refuse a request.
func (f *fleet) describeLeader(id, p int) string {
	v := f.Member(id, p).View()
	parts := []string{fmt.Sprintf("has applied op %d of %d in generation %d", v.Facts.Applied, v.Last, v.Facts.Generation)}
	for _, x := range []struct {
		holds bool
		text  string
	}{{!v.Serving, "is recovering"}, {v.Purging, "is purging"}, {v.DiskFull, "reports a full disk"}, {v.Idle, "is idle"}} {
		if x.holds {
			parts = append(parts, x.text)
		}
	}
	return strings.Join(parts, ", ")
}

// lastFault is the last injected fault that hit one of a machine's disk calls.
type lastFault struct {
	at   int64
	what string
	err  error // names the call, and what the replica was doing
}
