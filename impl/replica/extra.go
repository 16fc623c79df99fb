package replica

import (
	"cmp"
	"fmt"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/codec"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// extra is the replica's state that is saved in a checkpoint along with the storage engine's:
// client sessions, Raft membership and the history of incarnations.
//
// It has two encodings. The short one is only Sessions, as a CBOR array or null. It is used while
// the membership is unchanged and no earlier incarnation's log was taken over. The full one is the
// byte fullExtraMark followed by the whole struct. The records of evicted producers precede either.
type extra struct {
	_        struct{} `cbor:",toarray"`
	Sessions []*session.Entry
	Members  consensus.Membership
	Starts   []incarnationStart
	Agreed   *op.Position

	full      bool
	discarded *discard.Record // package discard encodes it before the rest
}

// fullExtraMark is a prefix byte in a checkpoint. It shows that Raft membership and the history of
// incarnations are stored along with the client sessions. Without it, only sessions are stored. It
// is CBOR's "undefined" value.
const fullExtraMark = 0xf7

// encodeExtra encodes the replica's own part of a checkpoint: the sessions, the membership and the
// history of incarnations.
func (m *member) encodeExtra() []byte {
	x := extra{Members: m.group.applied, Starts: m.ops.starts, Agreed: m.ops.agreed, full: m.group.changed || len(m.ops.spans) > 0}
	x.discarded = m.discards.Record()
	return x.encode(m.sessions)
}

// restoreExtra restores the sessions, the membership and the history of incarnations from b, the
// replica's own part of a checkpoint.
func (m *member) restoreExtra(b []byte) error {
	x, sessions, err := m.cfg.decodeExtra(b)
	if err != nil {
		return err
	}
	m.sessions, m.group.applied, m.group.changed = sessions, x.Members, x.full
	m.ops.restore(x.Starts, x.Agreed)
	return m.discards.Restore(x.discarded)
}

// encode serializes the client sessions, Raft membership and history of incarnations for a
// checkpoint. The sessions come from the given table, not from x.Sessions.
func (x *extra) encode(sessions *session.Table) []byte {
	b := sessions.AppendEvicted(nil)
	if !x.full {
		return discard.Prepend(x.discarded, sessions.Append(b))
	}
	b = sessions.Append(codec.AppendArray(append(b, fullExtraMark), 4))
	b = append(b, codec.Encode(x.Members)...)
	b = append(b, codec.Encode(x.Starts)...)
	return discard.Prepend(x.discarded, append(b, codec.Encode(x.Agreed)...))
}

// decodeExtra parses and validates the client sessions, Raft membership and history of incarnations
// stored in a checkpoint. If b holds only sessions, the membership is the initial one. b is empty
// before the first checkpoint.
func (c *Config) decodeExtra(b []byte) (*extra, *session.Table, error) {
	discarded, b, err := discard.Split(b)
	if err != nil {
		return nil, nil, err
	}
	evicted, b, err := session.CutEvicted(b)
	if err != nil {
		return nil, nil, err
	}
	x := &extra{discarded: discarded}
	if len(b) > 0 && b[0] == fullExtraMark {
		if err = codec.Decode(b[1:], x); err == nil {
			if err = x.Members.Check(); err != nil {
				err = fmt.Errorf("%w: %w", corrupt.ErrCorrupt, err)
			}
		}
		x.full = true
	} else {
		x.Members = c.initialMembers()
		if len(b) > 0 {
			err = codec.Decode(b, &x.Sessions)
		}
	}
	var sessions *session.Table
	if err == nil {
		sessions, err = session.Restore(x.Sessions, c.Sessions)
	}
	if err == nil {
		err = sessions.RestoreEvicted(evicted, cmp.Or(c.Evicted, defaultRetention))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("decode the sessions and members of a checkpoint: %w", err)
	}
	return x, sessions, nil
}
