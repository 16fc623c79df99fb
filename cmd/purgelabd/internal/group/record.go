package group

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// The format versions of the records in the offsets topic, which stores consumer groups and their
// committed offsets. Records use Kafka's encodings of integers, strings and arrays. Version 2 is
// written; version 1 is only read:
//
//	| version 2 | offset | group | kind | body |
//	| version 1 | origin | group | partition | commit |
//
// In version 2, the field "offset" is not a consumer's offset. It is the position in the offsets topic at
// which the writer expected the record to land. A record found at another position is ignored, because
// its writer had not seen the records before it. This discards the writes of a coordinator that has been
// replaced. Among the other records, the last one about a group's membership or a committed offset wins.
//
// In version 1, each record holds one committed consumer offset, in the field "commit". The field
// "origin" is -1 in a new record. In a copy that compaction made, it is the position of the
// original. The record with the highest origin wins.
const (
	commitOnlyVersion = 1
	recordVersion     = 2
)

// The kinds of record in the offsets topic. The comment on each says what its body holds.
const (
	commitRecord         = 0 // partition, commit
	commitDeletionRecord = 1 // partition
	membershipRecord     = 2 // membership
	groupDeletionRecord  = 3 // nothing; it also deletes the commits
)

// compactSlack sets when the offsets topic is compacted: once its size exceeds twice the size of the
// coordinator's state plus this many bytes.
const compactSlack = 256 << 10

var errMalformed = errors.New("malformed record")

// Compact reports whether the offsets topic has grown too long. If so, it puts a copy of the whole
// state into the next Output. The caller appends that copy, and then deletes the records before
// Output.At; it is safe to fail between or during these steps. Compact must directly follow Ready.
func (c *Coordinator) Compact() bool {
	if c.logBytes <= 2*(c.commitBytes+c.memberBytes)+compactSlack {
		return false
	}
	c.logBytes = 0
	for _, g := range sorted(c.groups) {
		if g.bytes > 0 {
			c.recordMembership(g)
		}
		for _, p := range g.committed() {
			c.recordCommit(g, p)
		}
	}
	return true
}

func (c *Coordinator) record(kind int8, g *group, body []byte) {
	b := kbin.AppendInt64([]byte{recordVersion}, int64(c.out.At)+int64(len(c.out.Records)))
	b = append(kbin.AppendInt8(kbin.AppendString(b, g.name), kind), body...)
	c.out.Records = append(c.out.Records, op.Payload(b))
	c.logBytes += entryBytes + len(b)
}

func appendPartition(b []byte, p partition) []byte {
	return kbin.AppendInt32(kbin.AppendUint32(b, p.topic), p.index)
}

func (c *Coordinator) recordCommit(g *group, p partition) {
	stored := g.commits[p]
	b := kbin.AppendInt64(appendPartition(nil, p), stored.offset)
	c.record(commitRecord, g, kbin.AppendString(kbin.AppendInt32(b, stored.leaderEpoch), stored.metadata))
}

func (c *Coordinator) recordMembership(g *group) {
	b := kbin.AppendInt32(kbin.AppendInt8(nil, int8(g.state)), g.generation)
	b = kbin.AppendArrayLen(appendStrings(b, g.protocolType, g.protocol, g.leader), len(g.members))
	for _, m := range g.members {
		b = appendStrings(b, m.id, m.instance, m.clientID, m.clientHost)
		b = kbin.AppendInt32(kbin.AppendInt32(b, int32(m.sessionTimeout)), int32(m.rebalanceTimeout))
		b = kbin.AppendArrayLen(b, len(m.protocols))
		for _, p := range m.protocols {
			b = kbin.AppendBytes(kbin.AppendString(b, p.Name), p.Metadata)
		}
		b = kbin.AppendArrayLen(kbin.AppendBytes(b, m.assignment), len(m.topics))
		for _, t := range m.topics {
			b = kbin.AppendInt64(kbin.AppendString(b, t.name), t.id)
		}
	}
	c.record(membershipRecord, g, b)
}

func appendStrings(b []byte, values ...string) []byte {
	for _, s := range values {
		b = kbin.AppendString(b, s)
	}
	return b
}

// Replay applies one stored record of the offsets topic, found at the offset at, to the coordinator's
// state. After an error the coordinator must not be used.
func (c *Coordinator) Replay(at op.Offset, payload op.Payload) error {
	c.logBytes += entryBytes + len(payload)
	in := &kbin.Reader{Src: []byte(payload)}
	version, origin, name, kind := uint8(in.Int8()), op.Offset(in.Int64()), in.String(), int8(commitRecord)
	switch {
	case version != commitOnlyVersion && version != recordVersion:
		return fmt.Errorf("unsupported version %d of a record", version)
	case !in.Ok():
		return errMalformed
	case version == recordVersion && origin != at:
		return nil
	case version == recordVersion:
		kind = in.Int8()
	case origin < 0:
		origin = at
	}
	g, valid := c.ensure(name), true
	switch kind {
	case commitRecord:
		p := partition{in.Uint32(), in.Int32()}
		next := commit{offset: in.Int64(), leaderEpoch: in.Int32(), metadata: in.String(), origin: origin}
		if old, ok := g.commits[p]; !ok || old.origin < origin {
			c.putCommit(g, p, next)
		}
	case commitDeletionRecord:
		c.dropCommit(g, partition{in.Uint32(), in.Int32()})
	case membershipRecord:
		g.membership = readMembership(in)
		valid = g.valid()
	case groupDeletionRecord:
		c.forget(g)
	default:
		return fmt.Errorf("unsupported kind %d of a record", kind)
	}
	if !valid || !in.Ok() || len(in.Src) > 0 {
		return errMalformed
	}
	return nil
}

func readMembership(in *kbin.Reader) membership {
	g := membership{state: state(in.Int8()), generation: in.Int32(), protocolType: in.String(), protocol: in.String(), leader: in.String()}
	for n := in.ArrayLen(); n > 0 && in.Ok(); n-- {
		m := &member{
			id: in.String(), instance: in.String(), clientID: in.String(), clientHost: in.String(),
			sessionTimeout: Millis(in.Int32()), rebalanceTimeout: Millis(in.Int32()),
		}
		for n := in.ArrayLen(); n > 0 && in.Ok(); n-- {
			m.protocols = append(m.protocols, kmsg.JoinGroupRequestProtocol{Name: in.String(), Metadata: append([]byte{}, in.Bytes()...)})
		}
		m.assignment = append([]byte(nil), in.Bytes()...)
		for n := in.ArrayLen(); n > 0 && in.Ok(); n-- {
			m.topics = append(m.topics, assignedTopic{in.String(), in.Int64()})
		}
		g.members = append(g.members, m)
	}
	return g
}

// valid reports whether the group's phase is consistent with its having members or none, and
// whether all members support a common protocol.
func (g *group) valid() bool {
	if len(g.members) == 0 {
		return g.state == empty
	}
	return g.state > empty && g.state <= stable && g.shared(g.members[0].protocols, nil) != nil
}
