package invariant

import (
	"cmp"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/linearizability/internal/padding"
	"purgelab/model"
	"purgelab/model/op"
)

// Violation is one violation of a property. A field that does not apply is zero. docs/reference/fields.md shows the first
// paragraph of each field's comment.
type Violation struct {
	// Property is the property that is violated.
	Property string `json:"property"`
	// At is the time of the violation, in simulated milliseconds.
	At int64 `json:"at"`
	// Replica is the replica that shows the violation.
	Replica int `json:"replica,omitempty"`
	// Partition is the partition that shows it.
	Partition op.Partition `json:"partition"`
	// Text is the message that the terminal shows.
	Text string `json:"text"`
	// Cluster is `true` if neither one replica nor a reply to a client shows the violation.
	Cluster bool `json:"cluster,omitempty"`

	// Check is the name of the check that failed, such as `stale-read`. A property has several checks.
	//
	// A search of the source for the name finds the check.
	Check string `json:"check,omitempty"`
	// Action is the replica's step at which the check failed, by its name in a trace.
	Action observe.Action `json:"action,omitempty"`
	// Op is the op that the violation concerns.
	Op op.Number `json:"op,omitempty"`
	// OtherOp is the op with which `op` was compared.
	OtherOp op.Number `json:"otherOp,omitempty"`
	// Plane is `true` if those ops belong to the log of the metadata plane.
	Plane bool `json:"plane,omitempty"`
	// Generation is the latest generation that the violation concerns.
	Generation op.Generation `json:"generation,omitempty"`
	// Request is the request that the violation concerns.
	Request string `json:"request,omitempty"`
	// Expected is the value or the bound that the check required.
	Expected string `json:"expected,omitempty"`
	// Actual is the value that the check found.
	Actual string `json:"actual,omitempty"`
	// Error is the replica's error behind the violation.
	Error string `json:"error,omitempty"`
	// Fault is the last injected fault that hit a disk call of the replica. It appears only with `error`.
	Fault string `json:"fault,omitempty"`
	// Trial is the failure that a copy of the replica's disk suffered, if a trial recovery shows the violation.
	Trial string `json:"trial,omitempty"`
	// Final is `true` if the run ended because a replica stopped, or because the cluster made no progress. `text` then names
	// the replica and the partition, if there are any.
	Final bool `json:"final,omitempty"`
	// Cause is the name of the cause that makes the violation expected. An unexpected violation has none.
	//
	// It names an element of Causes.
	Cause string `json:"cause,omitempty"`
}

// wholeCluster takes the place of the replica in a report that sets Violation.Cluster.
const wholeCluster = -1

func (v Violation) String() string {
	who := "a client"
	switch {
	case v.Final:
		return v.Property + ": " + v.Text
	case v.Cluster:
		who = "the cluster"
	case v.Replica != 0:
		who = fmt.Sprintf("replica %d", v.Replica)
	}
	step := ""
	if v.Action != "" {
		step = ", in " + string(v.Action)
	}
	return fmt.Sprintf("%s: %s, partition %d, at %d ms%s: %s", v.Property, who, v.Partition, v.At, step, v.Text)
}

// operand is a value in a message that is also the violation's Expected or Actual.
type operand struct {
	value    any
	expected bool
	text     string // as the message has printed it
}

func expected(value any) *operand { return &operand{value: value, expected: true} }
func actual(value any) *operand   { return &operand{value: value} }

// Format implements fmt.Formatter.
func (o *operand) Format(f fmt.State, verb rune) {
	o.text = fmt.Sprintf(fmt.FormatString(f, verb), o.value)
	fmt.Fprint(f, o.text)
}

// take stores a value of the violation's message in the field for its type, if there is one.
func (v *Violation) take(value any) {
	switch x := value.(type) {
	case *operand:
		v.take(x.value)
		if x.expected {
			v.Expected = x.text
		} else {
			v.Actual = x.text
		}
	case op.Number:
		if v.Op == 0 {
			v.Op = x
		} else if v.OtherOp == 0 && x != v.Op {
			v.OtherOp = x
		}
	case op.Generation:
		v.Generation = max(v.Generation, x)
	case op.Position:
		v.take(x.Generation)
	case state:
		v.take(x.gen)
	case *op.Request:
		v.Request = model.DescribeRequest(x)
		padding.Trim(&v.Request)
	case request, op.Kind, planeCommand:
		v.Request = cmp.Or(v.Request, fmt.Sprint(x))
	case error:
		v.Error = x.Error()
	}
}
