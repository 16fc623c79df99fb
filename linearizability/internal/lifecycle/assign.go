package lifecycle

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// role is the form in which a life has a request.
type role byte

const (
	// undetermined allows both of the other roles: a read is left out, and a write has an unknown outcome.
	undetermined role = iota
	included
	excluded
)

// fixed is the variable of a request for which the search has no choice.
const fixed = -1

// member is a request that may have reached a life.
type member struct {
	*operation.Op
	variable int
}

// assignment is the state of the search for one partition.
type assignment struct {
	*topic
	partition op.Partition
	windows   []window
	// longDelay is set if the windows have been prolonged.
	longDelay bool
	members   [][]member // by life, then by call
	// By variable: the request, the lives that may have served it with the likeliest first, and the current guess.
	ambiguous []*operation.Op
	domains   [][]int
	guess     []int
	// roles holds the current role of each member, by life.
	roles [][]role
	// homes holds the life of each request that is no variable.
	homes    map[*operation.Op]int
	problems map[int]*Problem // by life
	basis    Basis
	// wrong is a reply that fits no assignment, or nil. complete is set if the guess has passed.
	wrong    *operation.Op
	complete bool
}

func newAssignment(t *topic, p op.Partition, windows []window) (*assignment, error) {
	x := &assignment{
		topic: t, partition: p, windows: windows, members: make([][]member, len(windows)), roles: make([][]role, len(windows)),
		homes: map[*operation.Op]int{}, problems: map[int]*Problem{},
	}
	copies := 0
	for _, o := range t.parts[p] {
		copies += max(x.add(o)-1, 0)
		if copies > maxCopies {
			return nil, ErrTooManyCopies
		}
	}
	t.work -= len(t.parts[p])
	return x, nil
}

// add makes a request a member of the lives that it may have reached, and returns their number.
func (x *assignment) add(o *operation.Op) int {
	m, lives := member{o, fixed}, x.reachable(x.windows, o)
	home := x.lifeAt(o.Call)
	switch absent, isAbsent := x.absentFrom(x.windows, o); {
	case o.Outcome == operation.NoEffect, !o.HasAnswer() && !o.Writes():
		lives = []int{home}
	case !o.HasAnswer():
	case isAbsent:
		m.Op, lives, home = new(unanswered(*o)), []int{absent}, absent
	case len(lives) == 0 && x.problems[home] == nil:
		x.problems[home] = &Problem{ServedWhileAbsent, o, x.windows[home].request, x.windows[home].creation}
		x.blame(o)
	case len(lives) == 1:
		home = lives[0]
	case len(lives) > 1:
		m.variable = len(x.ambiguous)
		x.ambiguous = append(x.ambiguous, o)
		x.domains = append(x.domains, x.byLikelihood(o, lives))
	}
	x.homes[o] = home
	for _, n := range lives {
		x.members[n] = append(x.members[n], m)
	}
	return len(lives)
}

// lifeAt returns the last life that may have begun by a time.
func (x *assignment) lifeAt(time int64) int {
	return sort.Search(len(x.windows), func(n int) bool { return x.windows[n].from > time }) - 1
}

func (x *assignment) blame(o *operation.Op) {
	if o.Return < returnOf(x.wrong) {
		x.wrong = o
	}
}

// byLikelihood returns the lives of a request, the likeliest first.
func (x *assignment) byLikelihood(o *operation.Op, lives []int) []int {
	sorted := slices.Clone(lives)
	slices.SortStableFunc(sorted, func(a, b int) int { return cmp.Compare(x.surprise(o, a), x.surprise(o, b)) })
	return sorted
}

// surprise ranks how unlikely it is that a life has served a request. The likeliest is the newest one that had begun at the
// reply, and the least likely are those whose deletion was acknowledged long before the call.
func (x *assignment) surprise(o *operation.Op, life int) int64 {
	begun := func(n int) bool {
		return n < len(x.windows) && min(x.windows[n].to, returnOf(x.windows[n].restart)) <= o.Return
	}
	switch {
	case !begun(life):
		return 1
	case !begun(life + 1):
		return 0
	}
	return 1 + max(0, o.Call-x.windows[life+1].to)
}

// mayRepeat reports whether an earlier attempt of a client's request may have changed an older life. A deletion makes the
// leader fail the writes that wait for its followers.
func (x *assignment) mayRepeat(o *operation.Op, life int) bool {
	return x.Lags && server(o) == "" && o.Call <= x.windows[life].usuallyClosed
}

// unanswered returns a request that takes effect before the reply to o, or never.
func unanswered(o operation.Op) operation.Op {
	conditions := o.Under()
	conditions.Settled = never
	if o.Outcome == operation.Answered {
		conditions.Fence = o.Return
	}
	o.Outcome, o.Answer, o.Return, o.Conditions = operation.Unknown, operation.Answer{}, never, &conditions
	return o
}

// rolesIn returns the roles that the guess gives to the members of a life.
func (x *assignment) rolesIn(life int) []role {
	roles := make([]role, len(x.members[life]))
	for i, m := range x.members[life] {
		switch {
		case m.variable == fixed:
		case x.guess[m.variable] == life:
			roles[i] = included
		case x.guess[m.variable] > life && x.mayRepeat(m.Op, life):
		case m.Writes():
			roles[i] = excluded
		}
	}
	return roles
}

// operations returns the input of the checker for a life. If roles is nil, all are undetermined.
func (x *assignment) operations(life int, roles []role) []operation.Op {
	ops := make([]operation.Op, 0, len(x.members[life])+1)
	if life > 0 {
		ops = append(ops, *x.windows[life].request)
	}
	for i, m := range x.members[life] {
		switch {
		case m.variable == fixed || roles != nil && roles[i] == included:
			ops = append(ops, *m.Op)
		case m.Writes() && (roles == nil || roles[i] == undetermined):
			ops = append(ops, unanswered(*m.Op))
		}
	}
	return ops
}
