package replay

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// seenOf counts how often each state-transfer situation occurs in the behaviours. Their design and
// model determine which situations are counted.
func seenOf(list []*behaviours.Behaviour) map[string]int {
	if list[0].Design == "reset-record" {
		return resetTransfersSeen(list)
	}
	if list[0].Acts[0].State["older"] != nil {
		return laterTransfersSeen(list)
	}
	return transfersSeen(list)
}

// resetTransfersSeen counts the state-transfer situations in behaviours of the reset-record design.
func resetTransfersSeen(list []*behaviours.Behaviour) map[string]int {
	n := map[string]int{
		"offers": 0, "installs": 0, "installs that are a purge": 0, "installs of another floor": 0, "installs of messages": 0,
		"transfers overtaken by a purge": 0, "purges of who offered": 0, "leaders that have installed": 0,
	}
	for _, b := range list {
		offered, installed := "", map[any]bool{}
		for i := 1; i < len(b.Acts); i++ {
			a := &b.Acts[i]
			r, _ := a.With["r"].(string)
			before, now := stateOf[resetGroupState](&b.Acts[i-1]).Rep[r], stateOf[resetGroupState](a).Rep[r]
			switch a.Action {
			case observe.OfferTransfer:
				n["offers"]++
				offered = r
			case behaviours.PurgeLocally:
				if r == offered {
					n["purges of who offered"]++
				}
			case observe.DropTransfer:
				n["transfers overtaken by a purge"]++
			case observe.BecomeLeader:
				if offered = ""; installed[r] {
					n["leaders that have installed"]++
				}
			case observe.CommitInstall:
				installed[r] = true
				n["installs"]++
				switch {
				case now.Gen > before.Gen:
					n["installs that are a purge"]++
				case now.Floor != before.Floor:
					n["installs of another floor"]++
				}
				if len(now.Msgs) > 0 {
					n["installs of messages"]++
				}
			}
		}
	}
	return n
}

// laterTransfersSeen counts the state-transfer situations in behaviours in which replicas lose
// their state.
func laterTransfersSeen(list []*behaviours.Behaviour) map[string]int {
	n := map[string]int{
		"installs": 0, "offers in a later incarnation": 0, "offers of one before": 0, "incarnations that begin while a state is taken": 0,
		"transfers that a crash interrupts": 0,
	}
	for _, b := range list {
		later := false
		for i := 1; i < len(b.Acts); i++ {
			a, was := &b.Acts[i], stateOf[logGroupState](&b.Acts[i-1])
			taken := func(r string) bool { return was.Given[r].N > 0 }
			switch a.Action {
			case observe.CommitInstall:
				n["installs"]++
			case observe.OfferTransfer:
				if later {
					n["offers in a later incarnation"]++
				}
			case observe.RefuseTransfer:
				if completed(b, a).With["s"] != nil {
					n["offers of one before"]++
				}
			case observe.NewIncarnation:
				if later = true; taken("r1") || taken("r2") || taken("r3") {
					n["incarnations that begin while a state is taken"]++
				}
			case observe.ProcessCrash, observe.PowerLoss:
				if taken(a.With["r"].(string)) {
					n["transfers that a crash interrupts"]++
				}
			}
		}
	}
	return n
}

// transfersSeen counts the state-transfer situations in behaviours.
func transfersSeen(list []*behaviours.Behaviour) map[string]int {
	n := map[string]int{
		"offers": 0, "logs that begin later": 0, "installs": 0, "installs that are a purge": 0, "installs of a state from before a purge": 0,
		"installs of messages": 0, "states taken from two": 0, "transfers that a crash interrupts": 0, "offers of what is there": 0,
		"transfers given up": 0, "offers let go": 0, "offers that end with the lead": 0,
	}
	count := func(what string, is bool) {
		if is {
			n[what]++
		}
	}
	for _, b := range list {
		from := map[string]any{} // by replica: the sender of the first chunk
		for i := 1; i < len(b.Acts); i++ {
			a := &b.Acts[i]
			r, _ := a.With["r"].(string)
			was, is := stateOf[logGroupState](&b.Acts[i-1]), stateOf[logGroupState](a)
			before, now, leads := was.Rep[r], is.Rep[r], was.Leader.has(r)
			switch a.Action {
			case observe.OfferTransfer:
				n["offers"]++
			case observe.Compact:
				n["logs that begin later"]++
			case observe.RefuseTransfer:
				n["offers of what is there"]++
			case behaviours.StageChunk:
				count("states taken from two", a.With["j"] == 2.0 && from[r] != a.With["s"])
				from[r] = a.With["s"]
			case observe.ProcessCrash, observe.PowerLoss:
				count("transfers that a crash interrupts", was.Given[r].N > 0)
			case observe.DropTransfer:
				n["transfers given up"]++
			case behaviours.DropOffer:
				count("offers let go", leads)
				count("offers that end with the lead", !leads)
			case observe.CommitInstall:
				n["installs"]++
				count("installs of messages", len(now.Segs) > 0)
				count("installs that are a purge", now.Gen > before.Gen || b.Design == "advance" && now.Start > before.Start)
				count("installs of a state from before a purge", purgedSince(is.Log[a.Op:is.Commit]))
			}
		}
	}
	return n
}

// purgedSince reports whether one of the ops is a purge or, under advance, a deletion of
// all records.
func purgedSince(ops []operation) bool {
	return slices.ContainsFunc(ops, func(o operation) bool { return o.Kind == "purge" || o.Kind == "advance" && o.Offset == -1 })
}
