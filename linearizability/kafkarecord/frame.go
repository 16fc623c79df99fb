package kafkarecord

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// MaxFrame limits the bytes of a request, of a reply, and of a decompressed batch. Kafka's own default for a request is 100 MiB.
	MaxFrame = 128 << 20
	// sizeBytes is the length of the size that begins a frame.
	sizeBytes = 4
	// keptBytes is the largest buffer that is kept for the next frame.
	keptBytes = 8 << 20
)

// protocolError is about bytes that the recorder cannot forward. It never quotes them, because they may be credentials.
type protocolError struct{ error }

func protocolErrorf(format string, args ...any) error {
	return protocolError{fmt.Errorf(format, args...)}
}

// frameReader reads the frames of one direction.
type frameReader struct {
	in     *bufio.Reader
	buffer []byte
}

func newFrameReader(in io.Reader) *frameReader {
	return &frameReader{in: bufio.NewReaderSize(in, 16<<10)}
}

// next returns a frame with its size, which is valid until the next call.
func (f *frameReader) next() ([]byte, error) {
	if cap(f.buffer) > keptBytes {
		f.buffer = nil
	}
	head, err := f.in.Peek(sizeBytes)
	if err != nil {
		return nil, err
	}
	const tlsAlert, tlsHandshake, tlsVersion = 21, 22, 3
	size := binary.BigEndian.Uint32(head)
	switch {
	case (head[0] == tlsHandshake || head[0] == tlsAlert) && head[1] == tlsVersion:
		return nil, protocolErrorf("it uses TLS, which cannot be recorded; use a listener with PLAINTEXT or SASL_PLAINTEXT")
	case size > MaxFrame:
		return nil, protocolErrorf("a frame of %d bytes exceeds the limit of %d MiB, or is not of Kafka's protocol", size, MaxFrame>>20)
	}
	// The buffer grows with the bytes that arrive, and not with the size that a peer claims.
	f.buffer = f.buffer[:0]
	for total := sizeBytes + int(size); len(f.buffer) < total; {
		have := len(f.buffer)
		more := min(total-have, max(have, 1<<20))
		f.buffer = slices.Grow(f.buffer, more)[:have+more]
		if _, err := io.ReadFull(f.in, f.buffer[have:]); err != nil {
			return nil, err
		}
	}
	return f.buffer, nil
}

// header is the part of a request's header that all versions have.
type header struct {
	key         kmsg.Key
	version     int16
	correlation int32
}

func (h header) String() string { return fmt.Sprintf("%s v%d", h.key.Name(), h.version) }

var errNoHeader = protocolError{errors.New("a frame does not begin with a header of Kafka's protocol")}

// decodeRequest returns the header of a request, and its body if the recorder needs that.
func decodeRequest(frame []byte) (h header, req kmsg.Request, err error) {
	in := kbin.Reader{Src: frame[sizeBytes:]}
	h = header{kmsg.Key(in.Int16()), in.Int16(), in.Int32()}
	in.UnsafeNullableString() // the client's ID
	if !in.Ok() || h.key < 0 || h.version < 0 {
		return h, nil, errNoHeader
	}
	if rules[h.key] == nil {
		return h, nil, nil
	}
	req = h.key.Request()
	if h.version > req.MaxVersion() {
		return h, nil, protocolErrorf("%s is newer than v%d, the last version that can be recorded", h, req.MaxVersion())
	}
	req.SetVersion(h.version)
	if req.IsFlexible() {
		kmsg.SkipTags(&in)
	}
	if !in.Ok() || req.ReadFrom(in.Src) != nil {
		return h, nil, protocolErrorf("a request of %s cannot be decoded", h)
	}
	return h, req, nil
}

// decodeReply returns the body of the reply to a request, and the bytes before it.
func decodeReply(frame []byte, h header) (resp kmsg.Response, before []byte, err error) {
	resp = h.key.Response()
	resp.SetVersion(h.version)
	in := kbin.Reader{Src: frame[sizeBytes:]}
	in.Int32() // the correlation ID
	if resp.IsFlexible() && h.key != kmsg.ApiVersions {
		kmsg.SkipTags(&in)
	}
	if !in.Ok() || resp.ReadFrom(in.Src) != nil {
		return nil, nil, protocolErrorf("a reply to %s cannot be decoded", h)
	}
	return resp, frame[:len(frame)-len(in.Src)], nil
}

// encodeReply is the inverse of decodeReply.
func encodeReply(before []byte, resp kmsg.Response) ([]byte, error) {
	frame := resp.AppendTo(slices.Clone(before))
	if frame == nil {
		return nil, protocolErrorf("a string in a reply to %s is longer than the protocol allows", kmsg.NameForKey(resp.Key()))
	}
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame, nil
}

// limitVersions lowers the versions that a reply to ApiVersions offers to those that the recorder can decode. It leaves
// any other form of that reply to the client, such as the older one with which a broker refuses the request's version.
func limitVersions(frame []byte, h header) ([]byte, error) {
	resp, before, err := decodeReply(frame, h)
	versions, _ := resp.(*kmsg.ApiVersionsResponse)
	if err != nil || versions.ErrorCode != 0 || h.version > resp.MaxVersion() {
		return frame, nil
	}
	lowered := false
	for i := range versions.ApiKeys {
		api := &versions.ApiKeys[i]
		if key := kmsg.Key(api.ApiKey); rules[key] != nil && api.MaxVersion > key.Request().MaxVersion() {
			api.MaxVersion, lowered = key.Request().MaxVersion(), true
		}
	}
	if !lowered {
		return frame, nil
	}
	return encodeReply(before, versions)
}
