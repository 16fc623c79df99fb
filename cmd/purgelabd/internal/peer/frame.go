package peer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"purgelab/impl/storage/framed"
)

const (
	// MaxFrame is the size limit of a message. It leaves room for the largest append.
	MaxFrame = 96 << 20

	magic       = "PLP"
	version     = 1
	frameHeader = 8
	maxHello    = 4 << 10
	// readStep is how far a buffer may grow ahead of the bytes that have arrived.
	readStep = 1 << 20
)

// Hello is what two nodes tell each other when they connect.
type Hello struct {
	From, To int
	Nodes    int // size of the cluster
	// Cluster is the cluster ID, or 0 if the sender does not belong to one yet.
	Cluster uint64
	// Disk identifies the sender's data directory. Founders lists, by node, the data
	// directories with which the cluster was created.
	Disk     uint64
	Founders []uint64
	// HTTPAddr and KafkaAddr are the addresses that the sender advertises to clients.
	HTTPAddr, KafkaAddr string
	// Places says that the sender's HTTP API accepts a position such as "i1:g0:+3". Releases before 0.9.0 do not.
	Places bool
}

func appendFrame(b, payload []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(payload, framed.Castagnoli))
	return append(b, payload...)
}

// readFrame reads a payload of at most limit bytes into buf, which it grows as needed.
func readFrame(r io.Reader, buf []byte, limit int) ([]byte, error) {
	buf = slices.Grow(buf[:0], frameHeader)[:frameHeader]
	if _, err := io.ReadFull(r, buf); err != nil {
		return nil, err
	}
	size, sum := binary.LittleEndian.Uint32(buf), binary.LittleEndian.Uint32(buf[4:])
	if int64(size) > int64(limit) {
		return nil, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", size, limit)
	}
	for buf = buf[:0]; len(buf) < int(size); {
		have, more := len(buf), min(int(size)-len(buf), readStep)
		buf = slices.Grow(buf, more)[:have+more]
		if _, err := io.ReadFull(r, buf[have:]); err != nil {
			return nil, err
		}
	}
	if got := crc32.Checksum(buf, framed.Castagnoli); got != sum {
		return nil, fmt.Errorf("frame checksum is %08x, expected %08x", got, sum)
	}
	return buf, nil
}

func writeHello(w io.Writer, h Hello) error {
	payload, err := json.Marshal(h)
	if err == nil {
		_, err = w.Write(appendFrame(append([]byte(magic), version), payload))
	}
	return err
}

func readHello(r io.Reader) (h Hello, err error) {
	var head [len(magic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, err
	}
	if string(head[:len(magic)]) != magic {
		return h, errors.New("the other side does not speak the peer protocol, or only one side uses TLS")
	}
	if v := int(head[len(magic)]); v != version {
		return h, &framed.VersionError{Format: "peer protocol", Found: v, Supported: version}
	}
	payload, err := readFrame(r, nil, maxHello)
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(payload, &h)
}

// check returns an error unless the handshake h comes from another node of the same cluster. own is
// this node's handshake.
func (h *Hello) check(own *Hello) error {
	switch {
	case h.Nodes != own.Nodes:
		return fmt.Errorf("node %d is configured for %d nodes, this node for %d", h.From, h.Nodes, own.Nodes)
	case h.From < 1 || h.From > own.Nodes || h.From == own.From:
		return fmt.Errorf("the other side claims to be node %d; this is node %d of %d", h.From, own.From, own.Nodes)
	case h.To != own.From:
		return fmt.Errorf("node %d expects node %d here, but this is node %d", h.From, h.To, own.From)
	case h.Disk == 0 || h.Cluster != 0 && len(h.Founders) != h.Nodes:
		return fmt.Errorf("node %d sent an incomplete hello", h.From)
	case h.Cluster != 0 && own.Cluster != 0 && h.Cluster != own.Cluster:
		return fmt.Errorf("node %d belongs to cluster %x, this node to cluster %x", h.From, h.Cluster, own.Cluster)
	}
	return nil
}
