package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/faultfs"
)

// With Options.Features, the simulator follows each replica through its states (see conditions.go), and through the actions of
// its trace. It records when a run first shows each feature, so that a search can tell which features are rare and
// return to them. It also lets a fault wait for a state or an action. Neither changes the run.

// Family is a kind of feature.
type Family uint8

const (
	// OwnStates is one or two states of one replica, as in "leader joining+recovering".
	OwnStates Family = iota
	// StateChange is a state that a replica enters, and one that it was in before, as in "discarded, then sealed".
	StateChange
	// StatePair is a state of one replica and a state of another, as in "joining beside down".
	StatePair
	// StateAction is an action in a state, as in "discarded: Checkpoint".
	StateAction
	// ActionPair is two actions that follow each other on one replica, as in "StageState, PowerLoss".
	ActionPair
	// BrokenCall is a fault of the disk at a call, as in "short-write at journal.write". A trace has no action for most of them.
	BrokenCall

	// Families is the number of families.
	Families
)

// Visit is the first occurrence of a feature in a run.
type Visit struct {
	Family  Family `json:"family"`
	Feature string `json:"feature"`
	At      int64  `json:"at"` // milliseconds
	Replica int    `json:"replica"`
	// Cue is the change of that replica which has completed the feature.
	Cue Cue `json:"cue"`
	// Late is set if the faults had ended.
	Late bool `json:"late,omitempty"`
}

// Cue is a change of a replica for which a fault can wait. It is an action, such as "CommitInstall", the entry into a
// state, such as "awaiting-room", the exit from one, such as "after-joining", or "broken-call".
type Cue string

const (
	leaving        = "after-"
	brokenCall Cue = "broken-call"
)

var (
	// routineActions occur for most requests. They would hide which of the others follow each other.
	routineActions = []observe.Action{observe.Commit, observe.Materialize, observe.Answer, observe.Journal}
	notableActions = []observe.Action{
		observe.BecomeLeader, observe.MaterializeFails, observe.Checkpoint, observe.Compact, observe.Reclaim, observe.Discard,
		observe.PurgeBegin, observe.PurgeSwitch, observe.PurgeComplete, observe.PurgeDuplicate,
		observe.ResetFrontier, observe.UnlinkSegments, observe.SyncSegments, observe.ResetRecord, observe.UnlinkBookmarks, observe.SyncBookmarks,
		observe.StepFails, observe.SyncFails, observe.RecordNotSynced, observe.RetryPurge, observe.Filtered,
		observe.Hold, observe.Release, observe.Refuse, observe.BeginSequence,
		observe.ProcessCrash, observe.PowerLoss, observe.Shutdown, observe.Boot, observe.Serve,
		observe.Rejoin, observe.ChangeMembers, observe.Joined, observe.NewIncarnation, observe.CopyState,
		observe.OfferTransfer, observe.RefuseTransfer, observe.StageManifest, observe.StageState, observe.CommitInstall,
		observe.DropTransfer, observe.ReclaimOld,
	}
)

// Cues lists every cue.
func Cues() (list []Cue) {
	for _, name := range allConditions.names() {
		list = append(list, Cue(name), Cue(leaving+name))
	}
	for _, a := range slices.Concat(routineActions, notableActions) {
		list = append(list, Cue(a))
	}
	return append(list, brokenCall)
}

// course is what the features need of a replica's past.
type course struct {
	states conditions     // after its last step; none while it is down
	last   observe.Action // its last notable action
	// inherited is set once it runs an incarnation that continues an earlier one.
	inherited bool
}

// sight determines the features of one change, so that those of a repeated change need not be named again.
type sight struct {
	course
	leads  bool
	action observe.Action // empty for a change of states
	kind   string         // of the action
	other  conditions     // of another replica if paired is set, and otherwise its own before the change
	paired bool
}

// features records the visits of a run, and calls those who wait for a cue.
type features struct {
	*env
	*fleet
	leaders []int // by shard; shared with the recorder

	sights  map[sight]bool
	seen    map[string]bool
	visits  []Visit
	waiting []waiter

	situation situation // of the current step, kept here to avoid an allocation
}

type waiter struct {
	cue  Cue
	by   int // 0 for any replica
	call func()
}

// newFeatures returns nil without Options.Features.
func newFeatures(machines *fleet, leaders []int) *features {
	if !machines.o.Features {
		return nil
	}
	return &features{env: machines.env, fleet: machines, leaders: leaders, sights: map[sight]bool{}, seen: map[string]bool{}}
}

// Visits returns the features that the run has shown, in the order of their first occurrence. It needs Options.Features.
func (c *Cluster) Visits() []Visit { return slices.Clip(c.features.visits) }

// AtCue calls f right after the next step in which machine by, or any machine if that is 0, gives the cue. It needs
// Options.Features.
func (c *Cluster) AtCue(cue Cue, by int, f func()) {
	c.features.waiting = append(c.features.waiting, waiter{cue, by, f})
}

func (f *features) give(cue Cue, by int) {
	f.waiting = slices.DeleteFunc(f.waiting, func(w waiter) bool {
		due := w.cue == cue && (w.by == 0 || w.by == by)
		if due {
			f.After(0, w.call)
		}
		return due
	})
}

// followStates is called after each step of machine m's replica of partition h. A view costs more than most steps, so
// it takes one only if the step was significant.
func (f *features) followStates(m *machine, h int, significant bool) {
	s := &m.members[h]
	r, ok := s.Replica.(*replica.Replica)
	if !ok {
		return
	}
	before := s.course.states
	if !significant && before.inTable() == r.States() {
		return
	}
	now := f.conditionsOf(s, h, r)
	if now == before {
		return
	}
	s.course.states = now
	var cues []Cue
	for _, name := range (now &^ before).names() {
		cues = append(cues, Cue(name))
	}
	slices.Reverse(cues) // the first one names the change, and a stage says more than a mode
	for _, name := range (before &^ now).names() {
		cues = append(cues, Cue(leaving+name))
	}
	for _, cue := range cues {
		f.give(cue, m.ID)
	}
	at := Visit{Replica: m.ID, Cue: cues[0]}
	v := sight{course: course{states: now, inherited: s.course.inherited}, leads: f.leaders[h] == m.ID, other: before}
	if f.isNew(v) {
		f.followOwnStates(at, h, v)
	}
	f.followPairs(at, h, v)
}

// followOwnStates combines the states of a replica with each other, and with those that it was in before.
func (f *features) followOwnStates(at Visit, h int, v sight) {
	names, earlier := stateNames(v.states), stateNames(v.other)
	for i, name := range names {
		f.visit(at, h, OwnStates, v.role()+name)
		for _, second := range names[i+1:] {
			f.visit(at, h, OwnStates, v.role()+name+"+"+second)
		}
		if slices.Contains(earlier, name) {
			continue
		}
		for _, first := range earlier {
			f.visit(at, h, StateChange, v.role()+first+", then "+name)
		}
	}
}

// followPairs combines the states of a replica with those of the others.
func (f *features) followPairs(at Visit, h int, v sight) {
	for id := 1; id <= f.o.Replicas; id++ {
		other := f.machines[id].members
		if id == at.Replica || h >= len(other) {
			continue
		}
		v.other, v.paired = other[h].course.states, true
		if !f.isNew(v) {
			continue
		}
		for _, own := range stateNames(v.states) {
			for _, theirs := range stateNames(v.other) {
				f.visit(at, h, StatePair, v.role()+own+" beside "+theirs)
			}
		}
	}
}

// followAction takes an event of a replica. It counts as one of the states in which the replica began its step.
func (f *features) followAction(e *observe.Event) {
	notable := !slices.Contains(routineActions, e.Action)
	if notable && !slices.Contains(notableActions, e.Action) {
		return
	}
	f.give(Cue(e.Action), e.Replica)
	h, past := int(e.Partition), &f.machines[e.Replica].members[e.Partition].course
	past.inherited = past.inherited || e.Action == observe.NewIncarnation
	v := sight{course: *past, leads: f.leaders[h] == e.Replica, action: e.Action, kind: e.Kind}
	if notable {
		past.last = e.Action
	} else {
		v.last = ""
	}
	if e.Action == observe.ProcessCrash || e.Action == observe.PowerLoss {
		past.states = 0
	}
	if !f.isNew(v) {
		return
	}
	at, action := Visit{Replica: e.Replica, Cue: Cue(e.Action)}, strings.TrimSpace(fmt.Sprint(e.Action, " ", e.Kind))
	for _, name := range stateNames(v.states) {
		f.visit(at, h, StateAction, v.role()+name+": "+action)
	}
	if v.last != "" {
		f.visit(at, h, ActionPair, string(v.last)+", "+action)
	}
}

// followBrokenCall takes a disk call of machine m that a fault rule has affected.
func (c *Cluster) followBrokenCall(m *machine, e *faultfs.Error) {
	f := c.features
	if f == nil {
		return
	}
	c.inspector.trials.forgetCalls(e.Label)
	f.give(brokenCall, m.ID)
	feature := fmt.Sprint(e.Rule.Action, " at ", cmp.Or(string(e.Label), e.Op))
	if m.booting {
		feature = "booting: " + feature
	}
	f.record(Visit{Replica: m.ID, Cue: brokenCall}, BrokenCall, feature)
}

func (f *features) isNew(v sight) bool {
	if f.sights[v] {
		return false
	}
	f.sights[v] = true
	return true
}

// visit records a feature of partition h, and asks for a trial if it is new.
func (f *features) visit(v Visit, h int, family Family, feature string) {
	if f.record(v, family, feature) {
		s := &f.machines[v.Replica].members[h]
		s.trialsDue = f.now < s.trialsUntil
	}
}

// record adds a visit, and returns false instead if the run has shown the feature before.
func (f *features) record(v Visit, family Family, feature string) bool {
	if f.seen[feature] {
		return false
	}
	f.seen[feature] = true
	v.Family, v.Feature, v.At, v.Late = family, feature, f.now/Millisecond, f.patient
	f.visits = append(f.visits, v)
	return true
}

// role returns the words that precede the states of a feature.
func (v sight) role() (words string) {
	if v.inherited {
		words = "heir "
	}
	if v.leads {
		words += "leader "
	}
	return words
}

// stateNames names the states of a replica. It omits the mode running if there is more to say.
func stateNames(s conditions) []string {
	names := s.names()
	switch len(names) {
	case 0:
		return []string{"down"}
	case 1:
		return names
	}
	return names[1:]
}
