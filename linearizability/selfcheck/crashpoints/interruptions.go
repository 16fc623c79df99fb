package crashpoints

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The search of snapshot transfers (transfers.go) has a second group of setups, in which something
// outlasts a step of the transfer:
//
//   - The files of a download. The receiver crashes at each step and stays down, while the client removes
//     what the snapshot held. The receiver then resumes in the same directory, with a newer snapshot.
//   - The files of an inherited log. A machine crashes or loses power at each disk call with which it
//     begins a new incarnation.
//   - A store call. It starts before the download or during it, and returns at each later step, or after
//     the install.
//
// Their script leaves every kind of state in the snapshot.

// interruption says which of these a setup tests. It is 0 in all other setups.
type interruption uint8

const (
	interruptDownload interruption = iota + 1
	interruptInheritance
	delayRequests // the store executes a call only when the call returns
	delayReplies  // the store executes a call at once
)

func (i interruption) String() string {
	return [...]string{"", "interrupted download", "interrupted inheritance", "delayed store requests", "delayed store replies"}[i]
}

func (i interruption) delaysCalls() bool { return i == delayRequests || i == delayReplies }

// heldTicks is the time after which a delayed store call returns, unless the fault StoreReturns comes
// first. It exceeds the duration of a download.
const heldTicks = 30

// everyKindOfState returns a script after which a replica has a purged generation, a log that starts above
// 0, a bookmark of each kind and, in a design with purge intents, a refused one.
func everyKindOfState(d replica.Design) []shortscript.Step {
	script := []shortscript.Step{
		{F: operation.Purge}, appendStep("m1"), appendStep("m2"), commitStep(shortscript.Consumer), commitStep(group),
		{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(1)}},
	}
	if d.Intents() {
		script = append(script, shortscript.Step{F: operation.Purge, Ask: operation.Ask{Expected: &operation.Position{Incarnation: 1, Ledger: operation.NoLedger, Offset: 99}}})
	}
	return append(script, appendStep("m3"), appendStep("m4"))
}

// group is the key of a consumer group's bookmark, which a replica may keep apart from a consumer's.
var group = op.Key{Kind: op.Group, ID: 1}.String()

// removals returns the scripts that follow an interrupted download. Each removes some of the state that
// everyKindOfState leaves, and then appends enough for the leader to compact its log again.
func removals() [][]shortscript.Step {
	forget := func(key string) shortscript.Step {
		return shortscript.Step{F: operation.DeleteBookmark, Ask: operation.Ask{Key: key}}
	}
	return [][]shortscript.Step{
		{{F: operation.Purge}, appendStep("m5"), appendStep("m6")},
		{forget(shortscript.Consumer), forget(group), {F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(3)}}, appendStep("m5")},
	}
}

// interruptionSetups returns the setups of this file.
func interruptionSetups(d replica.Design) (all []*setup) {
	before := everyKindOfState(d)
	add := func(i interruption, x *situation, p *profile, after []shortscript.Step) {
		all = append(all, &setup{
			design: d, replicas: 3, profile: p, situation: x, script: slices.Concat(before, after), eventAt: len(before),
			transfers: true, interruption: i,
		})
	}
	for j := range transferProfiles {
		p := &transferProfiles[j]
		for i := range transferSituations {
			switch x := &transferSituations[i]; x.name {
			case "a follower returns", "replaced disk":
				if p.store {
					add(delayRequests, x, p, nil)
					add(delayReplies, x, p, nil)
				}
				if !x.losesData { // a new member downloads in the same way
					for _, after := range removals() {
						add(interruptDownload, x, p, after)
					}
				}
			case "seal": // every machine copies the snapshot that the inherited log starts from
				add(interruptDownload, x, p, removals()[0])
				add(interruptInheritance, x, p, nil)
			}
		}
	}
	for i := range inheritances {
		add(interruptInheritance, &inheritances[i], &transferProfiles[0], nil)
	}
	return all
}

// inheritances are the situations in which a machine begins an inherited log later than the others. Its
// snapshot then includes ops of the new incarnation.
var inheritances = []situation{
	{name: "a machine copies the inherited log late", losesData: true, keepsLogs: true, event: (*cluster).copyLate},
	{name: "rebuild in a later incarnation", losesData: true, event: func(c *cluster) { c.seal(); c.awaitIdle(false); c.rebuild() }},
}

// copyLate ends the incarnation, and lets one machine copy the inherited log only after the others have
// written more ops.
func (c *cluster) copyLate() {
	passes, late := c.filter, 0
	c.filter = func(p packet) bool {
		if p.replica != nil && p.replica.Base != nil && late == 0 {
			late = p.from // the first to ask, so it does not have the log itself
		}
		return p.replica == nil || p.from != late
	}
	c.seal()
	c.await(func() string {
		if c.lineage.Begun > 1 {
			return ""
		}
		return "the next incarnation has not begun"
	})
	for i := range 3 {
		c.client.do(op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(fmt.Sprint("later", i, payloadMark))}})
	}
	c.filter = passes
}

// interruptionFeatures returns the features of a fault of kind k at call p, in one of these setups.
func interruptionFeatures(s *setup, p *recordedCall, k Kind) []feature {
	x := feature{kind: k, label: stepOf(p.Label), setup: s, callContext: callContext{repeats: p.repeats}}
	switch {
	case s.interruption == interruptDownload && k == LastingCrash && inTransfer(p.Label):
	case s.interruption.delaysCalls() && k == StoreReturns && p.holding:
	case s.interruption == interruptInheritance && (p.copying || p.starting):
		return inheritanceFeatures(s, p, k)
	default:
		return nil
	}
	return []feature{x}
}

// inheritanceFeatures crashes the process after each call that changes the disk. It cuts the power after
// each fsync, because only an fsync changes what is sure to survive. A snapshot is written in the same way
// in every situation, but the journals around it are not.
func inheritanceFeatures(s *setup, p *recordedCall, k Kind) []feature {
	if k != ProcessAfter && (k != PowerAfter || p.Op != "sync" && p.Op != "syncdir") {
		return nil
	}
	x := feature{kind: k, label: p.Label, file: p.file, callContext: callContext{repeats: p.repeats, starting: p.starting}}
	if !inTransfer(p.Label) && !p.starting {
		x.situation = s.situation
	}
	return []feature{x}
}

// lagsBehind reports whether the machine needs a snapshot in a setup that delays its store calls.
func (m *machine) lagsBehind() bool {
	return m.cluster.interruption.delaysCalls() && m.cluster.event && !m.installed && (m.wiped || len(m.delayed) > 0)
}

// holdsCalls reports whether the store calls that input in has caused are delayed. Those that the download
// itself waits for are not.
func (m *machine) holdsCalls(in *replica.Input) bool {
	return m.lagsBehind() && (in.Job == replica.Sweep || m.Replica.View().Staging == "" && in.Call == nil)
}

// hold delays a store call.
func (m *machine) hold(call *engine.Call) {
	if m.cluster.interruption == delayReplies {
		call.Run(context.Background())
	}
	m.held = append(m.held, storeCall{call, m.cluster.ticks + heldTicks})
}

// returnHeldCall completes the first delayed store call if it is due, and reports whether it was.
func (m *machine) returnHeldCall() bool {
	if len(m.held) == 0 || m.held[0].due > m.cluster.ticks {
		return false
	}
	call := m.held[0].Call
	if m.held = m.held[1:]; m.cluster.interruption == delayRequests {
		call.Run(context.Background())
	}
	if m.keepsRunning(nil) {
		m.step(replica.Input{Call: call})
	}
	return true
}

// releaseHeldCalls makes the delayed store calls return as soon as the replica's current step ends.
func (m *machine) releaseHeldCalls() {
	for i := range m.held {
		m.held[i].due = 0
	}
}
