package kafkaapi

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/listen"
)

const (
	maxProduceBytes = 100 << 20 // of a Produce request, as in Kafka
	maxRequestBytes = 256 << 10 // of any other request, and of a Produce without its batches
	// expansion bounds the memory per byte of a request: kmsg allocates a struct for each
	// element that an array announces, and an element can take a single byte.
	expansion = 128
	// maxTimeout bounds the timeouts and waits that clients ask for.
	maxTimeout = 30 * time.Second
)

// api describes one supported Kafka API. Versions that identify topics by UUID are not supported.
type api struct {
	minVersion, maxVersion int16
	handle                 func(*request, kmsg.Request) kmsg.Response
}

// apis lists the supported Kafka APIs, which the server advertises to clients. It omits transactions
// and the newer group protocols.
var apis = map[kmsg.Key]api{
	// librdkafka compresses only if Produce version 0 is advertised.
	kmsg.Produce:         {0, 8, nil},
	kmsg.ApiVersions:     {0, 4, nil},
	kmsg.Fetch:           {4, 12, handler((*request).fetch)},
	kmsg.ListOffsets:     {1, 6, handler((*request).listOffsets)},
	kmsg.DeleteRecords:   {0, 2, handler((*request).deleteRecords)},
	kmsg.Metadata:        {0, 9, handler((*request).metadata)},
	kmsg.CreateTopics:    {0, 6, handler((*request).createTopics)},
	kmsg.DeleteTopics:    {0, 5, handler((*request).deleteTopics)},
	kmsg.InitProducerID:  {0, 4, handler((*request).initProducerID)},
	kmsg.FindCoordinator: {0, 3, handler((*request).findCoordinator)},
	kmsg.DescribeConfigs: {0, 4, handler((*request).describeConfigs)},
	kmsg.DescribeCluster: {0, 2, handler((*request).describeCluster)},
	kmsg.ListGroups:      {0, 5, handler((*request).listGroups)},
	kmsg.JoinGroup:       {0, 9, (*request).groupRequest},
	kmsg.SyncGroup:       {0, 5, (*request).groupRequest},
	kmsg.Heartbeat:       {0, 4, (*request).groupRequest},
	kmsg.LeaveGroup:      {0, 5, (*request).groupRequest},
	kmsg.OffsetCommit:    {2, 8, (*request).groupRequest},
	kmsg.OffsetFetch:     {1, 7, (*request).groupRequest},
	kmsg.OffsetDelete:    {0, 0, (*request).groupRequest},
	kmsg.DescribeGroups:  {0, 6, (*request).groupRequest},
	kmsg.DeleteGroups:    {0, 2, (*request).groupRequest},

	kmsg.OffsetForLeaderEpoch: {2, 4, handler((*request).offsetForLeaderEpoch)},
}

func handler[Req kmsg.Request, Resp kmsg.Response](f func(*request, Req, Resp)) func(*request, kmsg.Request) kmsg.Response {
	return func(r *request, req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(Resp)
		f(r, req.(Req), resp)
		return resp
	}
}

// request is one request, from its first byte until its response is written.
type request struct {
	*conn
	key         kmsg.Key
	version     int16
	correlation int32
	began       time.Time
	lease       *listen.Lease
	clientID    string
	// sync makes the node catch up with the metadata plane, at most once.
	sync func() error
	// unanswerable, if a handler sets it, closes the connection in place of a response.
	unanswerable error
	// complete returns the response, which may be nil. An error closes the connection.
	complete func() (kmsg.Response, error)
}

// accept reads one Kafka request from the connection. The appends of a Produce request are started at
// once.
func (c *conn) accept(in *bufio.Reader) (*request, error) {
	r := &request{conn: c, began: time.Now(), lease: c.memory.Lease(), sync: sync.OnceValue(c.catchUp)}
	defer func() {
		if r.complete == nil {
			r.lease.Release()
		}
	}()
	r.lease.Receiving(c.disconnect)
	f := &frame{in: in, lease: r.lease, left: 4}
	f.left = int(f.int32())
	size := f.left
	r.key, r.version, r.correlation = kmsg.Key(f.int16()), f.int16(), f.int32()
	a, ok := apis[r.key]
	switch {
	case f.err != nil:
		return nil, f.err
	case !ok || r.version < a.minVersion || r.version > a.maxVersion && r.key != kmsg.ApiVersions:
		return nil, fmt.Errorf("version %d of API %d (%s) is not supported", r.version, r.key, r.key.Name())
	case size > maxProduceBytes || size > maxRequestBytes && r.key != kmsg.Produce:
		return nil, fmt.Errorf("%s request of %d bytes is too large", r.key.Name(), size)
	}
	r.clientID = f.string()
	if r.key == kmsg.Produce {
		return r, r.produce(f)
	}
	body := f.bytes(f.left)
	if err := f.end(); err != nil {
		return nil, err
	}
	if r.key == kmsg.ApiVersions {
		r.complete = r.apiVersions // the body only names the client
		return r, nil
	}
	req, err := decodeBody(r.key, r.version, body)
	if err != nil {
		return nil, fmt.Errorf("malformed %s request: %w", r.key.Name(), err)
	}
	r.complete = func() (kmsg.Response, error) {
		if resp := a.handle(r, req); r.unanswerable == nil {
			return resp, nil
		}
		return nil, r.unanswerable
	}
	return r, nil
}

func decodeBody(key kmsg.Key, version int16, body []byte) (kmsg.Request, error) {
	req, in := key.Request(), kbin.Reader{Src: body}
	req.SetVersion(version)
	if req.IsFlexible() {
		kmsg.SkipTags(&in) // the end of the header
	}
	return req, errors.Join(in.Complete(), req.ReadFrom(in.Src))
}

func (r *request) apiVersions() (kmsg.Response, error) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if resp.Version = r.version; r.version > apis[kmsg.ApiVersions].maxVersion {
		resp.Version, resp.ErrorCode = 0, kerr.UnsupportedVersion.Code
	}
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: key.Int16(), MinVersion: apis[key].minVersion, MaxVersion: apis[key].maxVersion,
		})
	}
	return resp, nil
}

// withTimeout returns a context that ends after the timeout that a Kafka request specifies, or after
// maxTimeout if that is shorter or the request specifies none.
func withTimeout(ctx context.Context, millis int32) (context.Context, context.CancelFunc) {
	if millis <= 0 {
		return context.WithTimeout(ctx, maxTimeout)
	}
	return context.WithTimeout(ctx, min(time.Duration(millis)*time.Millisecond, maxTimeout))
}

var errTruncated = errors.New("malformed request: a field extends beyond its end")

// frame reads the fields of one request from the connection. After an error, it returns
// zero values.
type frame struct {
	in    *bufio.Reader
	lease *listen.Lease // of the request
	left  int           // bytes that are not read yet
	read  int           // bytes read, other than record batches
	err   error
}

// take subtracts n from the number of unread bytes in the request, before the caller reads them. It
// returns false if fewer remain or an earlier read has failed.
func (f *frame) take(n int) bool {
	if f.err == nil && (n < 0 || n > f.left) {
		f.err = errTruncated
	}
	if f.err != nil {
		return false
	}
	f.left -= n
	return true
}

// bytes reads the next n bytes of a Kafka request. The memory that decoding them may take is charged
// to the server's memory budget only after they have arrived.
func (f *frame) bytes(n int) (b []byte) {
	if !f.take(n) {
		return nil
	}
	f.read += n
	switch {
	case f.read > maxRequestBytes:
		f.err = fmt.Errorf("the request has more than %d bytes besides record batches", maxRequestBytes)
	case f.read <= listen.FreeBytes:
		b = make([]byte, n)
		_, f.err = io.ReadFull(f.in, b)
	default:
		if b, f.err = f.lease.Read(f.in, n); f.left == 0 {
			f.err = f.end()
		}
		if f.err == nil {
			f.err = f.lease.Grow(n * expansion)
		}
	}
	if f.err != nil {
		return nil
	}
	return b
}

// end notes that the whole request has arrived, and returns the first error.
func (f *frame) end() error { return cmp.Or(f.err, f.lease.Received()) }

func (f *frame) int16() int16 { return (&kbin.Reader{Src: f.bytes(2)}).Int16() }
func (f *frame) int32() int32 { return (&kbin.Reader{Src: f.bytes(4)}).Int32() }

// string reads a string. Null is returned as empty.
func (f *frame) string() string { return string(f.bytes(max(int(f.int16()), 0))) }

// batch reads one partition's record batch from a Produce request, and copies its first bytes to
// header. If the batch is too large or does not fit the server's memory budget, it skips the batch
// and returns the reason as an error.
func (f *frame) batch(header []byte) (b []byte, refusal error) {
	n := max(int(f.int32()), 0)
	if !f.take(n) {
		return nil, f.err
	}
	beginning, _ := f.in.Peek(min(n, len(header))) // the read below reports any error
	copy(header, beginning)
	if n > maxBatchBytes {
		_, f.err = f.in.Discard(n)
		return nil, errBatchTooLarge
	}
	rest := &io.LimitedReader{R: f.in, N: int64(n)}
	b, err := f.lease.Read(rest, n)
	if errors.Is(err, listen.ErrOverloaded) {
		_, f.err = f.in.Discard(int(rest.N))
		return nil, err
	}
	f.err = err
	return b, err
}
