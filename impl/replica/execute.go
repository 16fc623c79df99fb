package replica

import (
	"purgelab/impl/defect"
	"purgelab/impl/replica/internal/rules"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// partitionState is a state of the partition on which committed requests are executed: the replica's own, or a preview.
type partitionState struct {
	rules.State
	sessions *session.Table
}

// executor executes committed requests. Only the defects need its fields.
type executor struct {
	defects defect.Set
	origin  uint64 // of this replica's proposals
	eng     engine.Engine
	lineage *lineage
}

// execute computes the reply to the request of op n, and passes its effect to store. It handles every request but the purges
// that start a generation; see design.Decide.
//
// The sessions change only after store has accepted the effect. If it fails with a disk error, the op is retried, and an updated
// session would make that retry look like a duplicate request.
func (x *executor) execute(s partitionState, n op.Number, c *command, store func(engine.Effect) error) (op.Reply, error) {
	req := &c.Request
	if req.Kind == op.Register {
		if err := store(engine.Effect{}); err != nil {
			return op.Reply{}, err
		}
		return op.Reply{Session: s.sessions.Register(req.Incarnation, n)}, nil
	}
	if status, reply := s.sessions.Check(req); !x.isFresh(status) {
		return reply, store(engine.Effect{})
	}
	reply, eff, err := rules.Mutate(s.State, req, c.Time)
	if err != nil {
		return op.Reply{}, err
	}
	x.defectAlterMutation(n, c, &reply, &eff)
	if err := store(eff); err != nil {
		return op.Reply{}, err
	}
	s.sessions.Record(n, req, reply)
	return reply, nil
}

// isFresh reports whether a mutation is executed. Otherwise it is a retry, or its session refuses it.
func (x *executor) isFresh(status session.Status) bool {
	return status == session.Fresh || x.defectExecuteRetry(status)
}
