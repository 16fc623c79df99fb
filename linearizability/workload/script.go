package workload

import (
	"slices"

	"purgelab/model/op"
)

// Step is one operation of a script, with its client and start time.
type Step struct {
	Client int
	// At is the earliest start, in simulated microseconds. The step starts later if the
	// client's previous step has not finished.
	At int64
	// Choice is the operation; its Think is unused. The request names a partition by its
	// original number, which also refers to its re-creations.
	Choice
}

// Script is a fixed workload: the recorded operations of a run, or a subset of them.
type Script struct {
	Steps []Step // each client's steps are in execution order
}

// Clients returns one more than the highest client number.
func (s *Script) Clients() int {
	n := 0
	for i := range s.Steps {
		n = max(n, s.Steps[i].Client+1)
	}
	return n
}

// Partitions returns the number of partitions that the script needs initially.
func (s *Script) Partitions() int {
	n := 1
	for i := range s.Steps {
		n = max(n, int(s.Steps[i].Request.Partition)+1)
	}
	return n
}

// Recreations returns the number of steps that re-create a partition.
func (s *Script) Recreations() int {
	n := 0
	for i := range s.Steps {
		if s.Steps[i].Recreate {
			n++
		}
	}
	return n
}

// Last is the time of the last step, in microseconds.
func (s *Script) Last() int64 {
	at := int64(0)
	for i := range s.Steps {
		at = max(at, s.Steps[i].At)
	}
	return at
}

// Player gives clients the steps of a script.
type Player struct {
	left [][]Step // remaining steps, by client
}

// Play returns a Player at the start of the script.
func (s *Script) Play() *Player {
	p := &Player{left: make([][]Step, s.Clients())}
	for _, step := range s.Steps {
		p.left[step.Client] = append(p.left[step.Client], step)
	}
	return p
}

// Next returns the client's next scripted operation, or false if it has none left. The second
// argument is the current time, from which Next computes the pause before the operation. The third
// maps a partition number in the script to the current one, which differs once the partition has been
// re-created.
func (p *Player) Next(client int, at int64, now func(op.Partition) op.Partition) (Choice, bool) {
	if client >= len(p.left) || len(p.left[client]) == 0 {
		return Choice{}, false
	}
	step := p.left[client][0]
	p.left[client] = p.left[client][1:]
	c := step.Choice
	r := *c.Request // copied, because the simulator fills it in
	r.Partition = now(r.Partition)
	c.Request = &r
	c.Think = max(0, step.At-at-1)
	return c, true
}

// Note returns a record of generated operation c, with its client and send time, from which the run's
// workload can be replayed later. The at argument is the time when c was generated. Call Note before
// the simulator modifies the request to send it.
func (w *Workload) Note(client int, at int64, c Choice) Step {
	r := *c.Request
	r.Partition = w.original(r.Partition)
	c.Request = &r
	s := Step{Client: client, At: at + 1 + c.Think, Choice: c}
	s.Think = 0
	return s
}

// original returns the number that a partition had at the start of the run. A partition gets a new
// number each time it is re-created.
func (w *Workload) original(now op.Partition) op.Partition {
	i := slices.IndexFunc(w.partitions, func(p partition) bool { return p.id == now })
	return op.Partition(max(i, 0))
}

// Now returns the current number of a partition, given its number at the start of the run. A
// partition gets a new number each time it is re-created.
func (w *Workload) Now(first op.Partition) op.Partition {
	if int(first) < len(w.partitions) {
		return w.partitions[first].id
	}
	return first
}
