package crashpoints

import (
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/replica"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The search of snapshot transfers (Options.Transfers) runs the full product of the conditions that a
// transfer depends on. The other searches sample setups, and so rarely meet two of them at once.
//
//	situation     why a replica needs a snapshot
//	incarnation   the first, in which op numbers equal Raft indexes, or a later one
//	script        the leader's log ends at the snapshot, or has entries beyond it
//	profile       segment files or a store
//
// It injects faults at the calls of the recovery. Two of them exist only here: LateAppends and LateCommit
// let the receiver catch up from the log in the middle of its download. A receiver also sweeps its store at
// every tick, because the server's periodic sweep can fall on any step of a transfer.
// interruptions.go adds further setups to this search.

var transferSituations = []situation{
	{name: "a follower returns", begin: (*cluster).isolateFollower, event: (*cluster).reconnect},
	{name: "a deposed leader returns", begin: (*cluster).deposeLeader, event: (*cluster).reconnect},
	{name: "replaced disk", losesData: true, event: func(c *cluster) { c.replaceDisk(c.follower()) }},
	{name: "rebuild", losesData: true, event: (*cluster).rebuild},
	{name: "seal", losesData: true, keepsLogs: true, event: (*cluster).seal},
	{name: "power loss without fsyncs", policy: replicated, losesData: true, event: (*cluster).cutPower},
}

var transferProfiles = []profile{
	{name: "small files", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer},
	{name: "store", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer, store: true},
}

// transferScripts returns two scripts whose lengths differ by one op. The profiles take a checkpoint after
// every second op, so exactly one of the scripts leaves an entry beyond the snapshot.
func transferScripts() [][]shortscript.Step {
	script := []shortscript.Step{{F: operation.Purge}, appendStep("m1"), commitStep(shortscript.Consumer), appendStep("m2"), appendStep("m3"), appendStep("m4")}
	return [][]shortscript.Step{script, script[:len(script)-1]}
}

func appendStep(p op.Payload) shortscript.Step {
	return shortscript.Step{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{p}}}
}

// commitStep returns a poll that reads one message and moves the bookmark of key to it.
func commitStep(key string) shortscript.Step {
	return shortscript.Step{F: operation.Poll, Ask: operation.Ask{Strategy: op.Next, Key: key, Max: new(uint32(1)), AutoCommit: true}}
}

// transferSetups returns the setups of the search, latest incarnation first.
func transferSetups(o *Options) (all []*setup) {
	for ended := o.Transfers - 1; ended >= 0; ended-- {
		for i := range transferSituations {
			for j := range transferProfiles {
				for _, script := range transferScripts() {
					all = append(all, &setup{
						design: o.Design, replicas: 3, profile: &transferProfiles[j], situation: &transferSituations[i],
						script: script, eventAt: len(script), transfers: true, ended: ended,
					})
				}
			}
		}
	}
	return all
}

// endIncarnations ends the incarnations that precede the script. Each gets a few ops, so that an op number
// that is mistaken for a Raft index points beyond the entries that follow a snapshot.
func (c *cluster) endIncarnations() {
	for i := range c.ended {
		c.client.do(op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(fmt.Sprint("inherited", i, payloadMark))}})
		c.client.do(op.Request{Kind: op.Poll, Strategy: op.Next, Key: consumer, Max: 1, AutoCommit: true})
		c.seal()
		c.awaitIdle(false)
	}
}

// transferStrategy returns the strategy that injects one fault into the partition's recovery from the
// event. It runs the faults that have a new feature, and one in every of the others unless every is 0.
func transferStrategy(every int) strategy {
	covered := featureSet{seen: map[feature]bool{}, inImpl: map[uintptr]bool{}}
	return strategy{depth: 1, stacks: true, furtherFaults: func(t *testCase) (faults []*Point) {
		for i := range t.log {
			p := &t.log[i]
			if !p.duringEvent || strings.HasPrefix(p.Path, metaDir) {
				continue
			}
			lines := slices.DeleteFunc(p.stack, func(line uintptr) bool { return !inImplementation(covered.inImpl, line) })
			for k := range allKinds {
				if !t.allows(k, &p.Call) || k.delivers() && !p.delayed || k == StoreReturns && !p.holding {
					continue
				}
				covered.count++
				if covered.add(transferFeatures(t.setup, p, k, lines), true) || every > 0 && covered.count%every == 0 {
					faults = append(faults, p.fault(k))
				}
			}
		}
		return faults
	}}
}

// transferFeatures delivers the delayed appends at each step of a transfer in every setup, and fails a call
// below each call site. A read fails there once for each profile and incarnation.
func transferFeatures(s *setup, p *recordedCall, k Kind, lines []uintptr) (features []feature) {
	switch {
	case s.interruption != 0:
		return interruptionFeatures(s, p, k)
	case k == LateAppends:
		return []feature{{kind: k, label: stepOf(p.Label), setup: s}}
	case k == LateCommit: // the end of the log makes no difference then
		return []feature{{kind: k, label: stepOf(p.Label), profile: s.profile, ended: s.ended}}
	case k == FailBefore:
		for _, line := range lines {
			x := feature{kind: k, line: line}
			if !mutates(&p.Call) {
				x.profile, x.ended = s.profile, s.ended
			}
			features = append(features, x)
		}
	}
	return features
}

// delay keeps a message that did not reach its machine, if it carries log entries.
func (m *machine) delay(p packet) {
	if m.cluster.transfers && p.replica != nil && len(p.replica.Raft.GetEntries()) > 0 {
		m.delayed = append(m.delayed, p)
	}
}

// deliverDelayed delivers the appends that the machine has missed, ahead of all other messages.
//
// With LateAppends the machine must not learn that the entries are committed. The appends lose their commit
// index, as if the leader had sent them all before the first was committed, and the acknowledgements are lost.
func (m *machine) deliverDelayed(k Kind) {
	c := m.cluster
	if k == LateAppends {
		m.acksLostUntil = c.ticks + outageTicks
		for i := range m.delayed {
			message := *m.delayed[i].replica
			message.Raft = proto.CloneOf(message.Raft)
			message.Raft.Commit = nil
			m.delayed[i].replica = &message
		}
	}
	c.network, m.delayed = slices.Concat(m.delayed, c.network), nil
}

// losesAck reports whether p is an acknowledgement that LateAppends drops. That ends with the download.
func (m *machine) losesAck(p packet) bool {
	return m.cluster.ticks < m.acksLostUntil && p.replica != nil && p.replica.Raft.GetType() == raftpb.MsgAppResp &&
		m.Up() && m.Replica.View().Staging != ""
}

// sweepDuringTransfer makes a replica sweep its store if it has a data directory beside the active one. If
// its store calls are delayed, it starts to do so before the download. It does not while a call is delayed,
// because the replica would then discard that call's result and list the store again.
func (m *machine) sweepDuringTransfer() {
	if !m.cluster.transfers || m.store == nil || !m.Up() || len(m.held) > 0 {
		return
	}
	if v := m.Replica.View(); v.Staging != "" || v.Joining || m.lagsBehind() {
		m.step(replica.Input{Work: true, Job: replica.Sweep})
	}
}
