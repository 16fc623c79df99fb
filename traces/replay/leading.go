package replay

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
)

// This file makes the single replica the leader, for actions that only a leader performs.
// The driver's peer then votes for it and acknowledges every op.

// lead ticks the replica until it is the leader.
func (d *driver) lead() error {
	d.leads = true
	const most = 100 // ticks; longer than any election
	for range most {
		if d.Replica.View().Role == consensus.Leader {
			return nil
		}
		if err := d.step(replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := d.acknowledgeAll(); err != nil {
			return err
		}
	}
	return &notTaken{observe.Hold}
}

// acknowledgeAll plays the replica's peer: it grants every vote request, and acknowledges every
// append and heartbeat, until the replica sends nothing more.
func (d *driver) acknowledgeAll() error {
	for {
		if err := d.runConsensus(); err != nil {
			return err
		}
		if len(d.sent) == 0 {
			return nil
		}
		m := d.sent[0]
		d.sent = d.sent[1:]
		yes := &raftpb.Message{Term: m.Term, Context: m.Context}
		switch m.GetType() {
		case raftpb.MsgPreVote:
			yes.Type = raftpb.MsgPreVoteResp.Enum()
		case raftpb.MsgVote:
			yes.Type = raftpb.MsgVoteResp.Enum()
		case raftpb.MsgApp:
			yes.Type, yes.Index = raftpb.MsgAppResp.Enum(), new(m.GetIndex()+uint64(len(m.Entries)))
		case raftpb.MsgHeartbeat:
			yes.Type = raftpb.MsgHeartbeatResp.Enum()
		default:
			continue
		}
		if err := d.deliverRaft(yes); err != nil {
			return err
		}
	}
}

func takeHold(d *driver, a *localAct) error {
	if err := d.lead(); err != nil {
		return err
	}
	r, err := a.O.request(len(d.log) + 1)
	if err != nil {
		return err
	}
	// A mutation without a sequence number would be refused.
	d.asked++
	r.Session, r.Sequence = 1, d.asked
	return d.expect(observe.Hold, func() error {
		return d.step(replica.Input{Request: &replica.Request{Token: 1, Op: &r}})
	})
}
