package replay

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// This file checks the preconditions of actions, such as whether the replica is running.

// invalidAction reports an action that is invalid regardless of what the replica does.
type invalidAction struct{ text string }

func (u *invalidAction) Error() string { return u.text }

var (
	errDown  = &invalidAction{"the action requires a running replica, but the replica is down"}
	errUp    = &invalidAction{"the action requires a stopped replica, but the replica is running"}
	errLeads = &invalidAction{"the replica is the leader and has ops that no other replica has"}
	errAll   = &invalidAction{"under this policy a power loss hits all machines; use BeginSequence"}
	errBoot  = &invalidAction{"the replica is still booting"}

	errRecreated = &invalidAction{"the snapshot sender belongs to an incarnation from before the partition was recreated"}

	errCommitted = &invalidAction{"the action would replace a committed op"}
)

// checkOp returns an error unless op number n, which an action names, is in the simulated leader's
// log or at most "more" ops beyond its end.
func (d *driver) checkOp(n, more int) error {
	if n < 1 || n > len(d.log)+more {
		return &invalidAction{fmt.Sprintf("the action refers to op %d, but the log has %d ops", n, len(d.log))}
	}
	return nil
}

// whileDown lists the actions that are possible while the replica is down. inBoot lists those that
// are possible in the middle of a boot that is finishing an interrupted purge.
var (
	whileDown = []observe.Action{observe.PowerLoss, behaviours.CommitElsewhere, observe.BeginSequence, behaviours.Recreate}
	inBoot    = []observe.Action{
		observe.UnlinkBookmarks, observe.SyncBookmarks, behaviours.Unlink, behaviours.SyncDir, observe.PurgeSwitch, observe.PurgeComplete,
		observe.ProcessCrash,
	}
)

// checkEnabled returns an error if the action is impossible in the replica's state.
func (d *driver) checkEnabled(action observe.Action) error {
	switch boots := action == observe.Boot; {
	case action == observe.PowerLoss && d.volatile():
		return errAll
	case slices.Contains(withLeader, action) && d.location != firstLocation:
		return errRecreated
	case slices.Contains(whileDown, action):
	case d.partialBoot != nil && !slices.Contains(inBoot, action):
		return errBoot
	case d.partialBoot != nil:
	case d.Replica == nil && !boots:
		return errDown
	case d.Replica != nil && boots:
		return errUp
	}
	return nil
}

// These lists give the TLA+ actions of a replica group that do not need a running replica. The
// actions in ofDown require the replica to be stopped. Those in ofAny work in either state.
var (
	ofDown = []observe.Action{observe.Boot, observe.Rejoin, behaviours.Return}
	ofAny  = []observe.Action{behaviours.LosePower, behaviours.ReplaceDisk}
)

// wantsDown reports whether TLA+ action a, such as Boot, requires its replica to be stopped. For Rejoin
// this depends on the model: the replica is running in AgreedLog.tla, and stopped in all others.
func (g *group) wantsDown(a observe.Action) bool {
	return slices.Contains(ofDown, a) && !(g.agreed != nil && a == observe.Rejoin)
}

// checkEnabled returns an error if the action is impossible in its replica's state.
func (g *group) checkEnabled(a *groupAct) error {
	if a.R == "" || slices.Contains(ofAny, a.Action) {
		return nil // the action applies to the leader or the whole group
	}
	switch down := g.of(a).Replica == nil; {
	case down && !g.wantsDown(a.Action):
		return errDown
	case !down && g.wantsDown(a.Action):
		return errUp
	}
	return nil
}
