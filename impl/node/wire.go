package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/internal/codec"
	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// A message between replicas is encoded as:
//
//	version                           1 byte
//	from, to, partition, incarnation  little-endian u32 each
//	form                              1 byte
//	body                              formRaft: a raft message as protobuf
//	                                  formFull: a fullMessage as CBOR
//
// Nearly all messages consist of a raft message alone, and take the first form.
const (
	wireVersion = 1
	wireHeader  = 18
	formRaft    = 0
	formFull    = 1
)

// fullMessage is the CBOR form of a message between replicas. It embeds replica.Message, so a field
// that is added there is encoded automatically. The two parts of the message that have their own
// encodings are stored in separate fields.
type fullMessage struct {
	_        struct{} `cbor:",toarray"`
	Message  replica.Message
	Raft     []byte
	Manifest []byte
}

// AppendMessage appends the encoding of m to b.
func AppendMessage(b []byte, m *replica.Message) (_ []byte, err error) {
	b = append(b, wireVersion)
	for _, v := range [...]uint32{uint32(m.From), uint32(m.To), uint32(m.Partition), uint32(m.Incarnation)} {
		b = binary.LittleEndian.AppendUint32(b, v)
	}
	if m.Raft != nil && *m == (replica.Message{From: m.From, To: m.To, Partition: m.Partition, Incarnation: m.Incarnation, Raft: m.Raft}) {
		return proto.MarshalOptions{}.MarshalAppend(append(b, formRaft), m.Raft)
	}
	full := fullMessage{Message: *m}
	if full.Message.Raft = nil; m.Raft != nil {
		if full.Raft, err = proto.Marshal(m.Raft); err != nil {
			return nil, err
		}
	}
	if m.Transfer != nil && m.Transfer.Offer != nil {
		t := *m.Transfer
		full.Manifest, t.Offer = t.Offer.Encode(), nil
		full.Message.Transfer = &t
	}
	return append(append(b, formFull), codec.Encode(&full)...), nil
}

// DecodeMessage is the inverse of AppendMessage. The result does not refer to b.
func DecodeMessage(b []byte) (*replica.Message, error) {
	if len(b) > 0 && b[0] != wireVersion {
		return nil, &framed.VersionError{Format: "replica message", Found: int(b[0]), Supported: wireVersion}
	}
	if len(b) < wireHeader {
		return nil, fmt.Errorf("node: a message of %d bytes is shorter than its header", len(b))
	}
	m, err := decodeBody(b[wireHeader-1], b[wireHeader:])
	if err != nil {
		return nil, fmt.Errorf("node: decode a message: %w", err)
	}
	field := func(i int) uint32 { return binary.LittleEndian.Uint32(b[1+4*i:]) }
	if field(0) > math.MaxUint8 || field(1) > math.MaxUint8 {
		return nil, fmt.Errorf("node: a message from replica %d to replica %d: IDs end at %d", field(0), field(1), math.MaxUint8)
	}
	m.From, m.To, m.Partition, m.Incarnation = int(field(0)), int(field(1)), op.Partition(field(2)), op.Incarnation(field(3))
	return m, nil
}

func decodeBody(form byte, body []byte) (m *replica.Message, err error) {
	if form == formRaft {
		m = &replica.Message{Raft: new(raftpb.Message)}
		return m, proto.Unmarshal(body, m.Raft)
	}
	if form != formFull {
		return nil, fmt.Errorf("unknown form %d", form)
	}
	var full fullMessage
	if err := codec.Decode(body, &full); err != nil {
		return nil, err
	}
	m = &full.Message
	if m.Raft != nil || m.Transfer != nil && m.Transfer.Offer != nil || m.Transfer == nil && full.Manifest != nil {
		return nil, errors.New("a raft message or a manifest is out of place")
	}
	if full.Manifest != nil {
		if m.Transfer.Offer, err = transfer.DecodeManifest("message", full.Manifest); err != nil {
			return nil, err
		}
	}
	if full.Raft == nil {
		return m, nil
	}
	m.Raft = new(raftpb.Message)
	return m, proto.Unmarshal(full.Raft, m.Raft)
}
