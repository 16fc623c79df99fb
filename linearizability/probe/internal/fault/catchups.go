package fault

import "fmt"

// CatchUps is the evidence that followers have caught up by snapshot.
type CatchUps struct {
	// Snapshots counts the times that a topic's log was discarded while a node was down.
	Snapshots int `json:"snapshots"`
	// Observed counts those after which that node showed a catch-up by snapshot. It is nil if the broker does not show them.
	Observed *int `json:"observed,omitempty"`
}

// Add counts the snapshots among the events of one topic.
func (c *CatchUps) Add(events []Event) {
	for _, e := range events {
		if e.Fault != Snapshot || !e.Effect {
			continue
		}
		c.Snapshots++
		if e.CaughtUp != nil && c.Observed == nil {
			c.Observed = new(0)
		}
		if e.CaughtUp != nil && *e.CaughtUp {
			c.Observed = new(*c.Observed + 1) // copies of c keep their number
		}
	}
}

func (c CatchUps) String() string {
	if c.Observed == nil {
		return fmt.Sprintf("%d forced; the broker does not show whether a follower caught up by snapshot", c.Snapshots)
	}
	return fmt.Sprintf("%d forced; the follower's log shows a catch-up by snapshot after %d", c.Snapshots, *c.Observed)
}
