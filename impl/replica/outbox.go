package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/memberid"
)

// outbox collects the Output of the step in progress.
type outbox struct {
	Output
	now int64 // the time of that step
	cfg *Config
}

// begin empties the output. It clears the reused slices, which would keep entries and records in memory.
func (o *outbox) begin(now int64) {
	clear(o.Messages)
	clear(o.Answers)
	o.now, o.Output = now, Output{Messages: o.Messages[:0], Answers: o.Answers[:0]}
}

// send addresses m to a machine and adds it to the output.
func (o *outbox) send(to int, m Message) {
	m.From, m.To, m.Partition, m.Incarnation = o.cfg.ID, to, o.cfg.Partition, o.cfg.Incarnation
	o.Messages = append(o.Messages, m)
}

func (o *outbox) sendRaft(ms ...*raftpb.Message) {
	for _, m := range ms {
		o.send(memberid.Machine(m.GetTo()), Message{Raft: m})
	}
}
