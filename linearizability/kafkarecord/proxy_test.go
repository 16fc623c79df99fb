package kafkarecord

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/suite"
)

// hangsUp is the reply with which a stubBroker closes the connection.
var hangsUp = []byte{0}

// stubBroker answers ApiVersions and Metadata, and gives each other frame to a function. That returns the reply's frame, or nil.
func stubBroker(t *testing.T, answer func(frame []byte) []byte) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	serve := func(conn net.Conn) {
		defer conn.Close()
		for in := newFrameReader(conn); ; {
			frame, err := in.next()
			if err != nil {
				return
			}
			var reply []byte
			switch h, _, _ := decodeRequest(frame); h.key {
			case kmsg.ApiVersions:
				reply = replyTo(frame, &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
					{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 9}, {ApiKey: kmsg.Fetch.Int16(), MaxVersion: 99}, {ApiKey: kmsg.Heartbeat.Int16(), MaxVersion: 99},
					{ApiKey: kmsg.Produce.Int16(), MaxVersion: 9}, // without it, franz-go takes every request to be supported
				}})
			case kmsg.Metadata:
				reply = replyTo(frame, &kmsg.MetadataResponse{})
			default:
				reply = answer(frame)
			}
			if slices.Equal(reply, hangsUp) {
				return
			}
			if _, err := conn.Write(reply); err != nil {
				return
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

func framed(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func frameOf(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 5) }

func replyTo(request []byte, resp kmsg.Response) []byte {
	h, _, _ := decodeRequest(request)
	body := binary.BigEndian.AppendUint32(nil, uint32(h.correlation))
	resp.SetVersion(h.version)
	if resp.IsFlexible() && h.key != kmsg.ApiVersions {
		body = append(body, 0)
	}
	return framed(resp.AppendTo(body))
}

// socket is a client that sends frames.
type socket struct {
	*testing.T
	net.Conn
	in *frameReader
}

func dial(t *testing.T, address string) socket {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	t.Cleanup(func() { conn.Close() })
	return socket{t, conn, newFrameReader(conn)}
}

func (s socket) send(frame []byte) {
	_, err := s.Write(frame)
	require.NoError(s.T, err)
}

func (s socket) exchange(frame []byte) []byte {
	s.send(frame)
	reply, err := s.in.next()
	require.NoError(s.T, err)
	return reply
}

func (s socket) request(req kmsg.Request) kmsg.Response {
	resp, _, err := decodeReply(s.exchange(frameOf(req)), header{key: kmsg.Key(req.Key()), version: req.GetVersion()})
	require.NoError(s.T, err)
	return resp
}

func (s socket) requireDisconnected() {
	_, err := s.in.next()
	require.Error(s.T, err)
	require.NotErrorIs(s.T, err, os.ErrDeadlineExceeded)
}

// stop completes a history without the final read, which a stub cannot serve.
func stop(t *testing.T, r *Recorder) outcome {
	r.stopWatching()
	r.disconnect()
	summary, err := r.closeHistory()
	require.NoError(t, err)
	return judge(t, r.options.Out, summary)
}

func TestOtherRequestsAreForwardedUnchanged(t *testing.T) {
	request, reply := framed([]byte("\x03\xe7\x00\x63\x00\x00\x00\x05\xff\xffanything")), framed([]byte("\x00\x00\x00\x05else"))
	r := start(t, time.Second, stubBroker(t, func(frame []byte) []byte { return either(!slices.Equal(frame, request), reply, framed(nil)) }))
	client := dial(t, r.Address())
	require.Equal(t, reply, client.exchange(request))

	offered := client.request(&kmsg.ApiVersionsRequest{Version: 3}).(*kmsg.ApiVersionsResponse).ApiKeys
	require.Equal(t, [2]int16{new(kmsg.FetchRequest).MaxVersion(), 99}, [2]int16{offered[1].MaxVersion, offered[2].MaxVersion})
	client.Close()
	require.Empty(t, stop(t, r).Errors)
}

// setAddresses gives each list of a reply one element, and each host and port in it a value. It returns the ports.
func setAddresses(v reflect.Value, port int) (ports []reflect.Value) {
	switch {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return setAddresses(v.Index(0), port)
	case v.Kind() != reflect.Struct:
		return nil
	case v.FieldByName("Port").IsValid() && v.FieldByName("Host").IsValid():
		v.FieldByName("Host").SetString("localhost")
		v.FieldByName("Port").Set(reflect.ValueOf(port).Convert(v.FieldByName("Port").Type()))
		ports = append(ports, v.FieldByName("Port"))
	}
	for field, value := range v.Fields() {
		if field.IsExported() {
			ports = append(ports, setAddresses(value, port)...)
		}
	}
	return ports
}

// A new version of kmsg may add a reply with an address.
func TestEveryAddressOfABrokerIsKnown(t *testing.T) {
	notOfBrokers := []kmsg.Key{
		kmsg.Vote, kmsg.BeginQuorumEpoch, kmsg.EndQuorumEpoch, kmsg.DescribeQuorum, kmsg.FetchSnapshot, kmsg.UpdateRaftVoter,
		kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe,
	}
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if resp := key.Response(); resp != nil && !slices.Contains(notOfBrokers, key) {
			ports := setAddresses(reflect.ValueOf(resp).Elem(), 1)
			require.Len(t, endpointsOf(resp), len(ports), key.Name())
			require.True(t, ports == nil || rules[key] != nil, key.Name())
		}
	}
}

func TestHintedLeaderGetsAListener(t *testing.T) {
	leader := stubBroker(t, func(frame []byte) []byte { return replyTo(frame, produced(0, 41, -1)) })
	hint := produced(0, -1, -1)
	setAddresses(reflect.ValueOf(&hint.Brokers).Elem(), int(must(net.ResolveTCPAddr("tcp", leader)).Port))
	hint.Topics[0].Partitions[0].ErrorCode = 6
	r := start(t, time.Second, stubBroker(t, func(frame []byte) []byte { return replyTo(frame, hint) }))
	req := produceRequest("t", 0, -1, batchAt(0, "a"))
	req.Version = 10
	first := dial(t, r.Address())
	named := first.request(req).(*kmsg.ProduceResponse).Brokers[0]
	second := dial(t, (&net.TCPAddr{IP: net.ParseIP(named.Host), Port: int(named.Port)}).String())
	second.request(req)
	first.Close()
	second.Close()
	require.Contains(t, stop(t, r).text, `"position":41`)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestClientsBadBytesAreRefused(t *testing.T) {
	for cause, frame := range map[string][]byte{
		"exceeds the limit of 128 MiB, or is not":         binary.BigEndian.AppendUint32(nil, MaxFrame+1),
		"SASLHandshake v0 can be recorded only with PLAI": frameOf(&kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"}),
	} {
		r := start(t, time.Second, stubBroker(t, func([]byte) []byte {
			t.Errorf("%s: the frame was forwarded", cause)
			return nil
		}))
		client := dial(t, r.Address())
		client.send(frame)
		client.requireDisconnected()
		require.Contains(t, strings.Join(stop(t, r).Errors, "\n"), cause)
	}
}

// Only a broker that accepts such a request makes the recording incomplete.
func TestInvalidRequestsReachTheBroker(t *testing.T) {
	valid := frameOf(produceRequest("t", 0, -1, batchAt(0, "a")))
	corrupt, old, newer := batchAt(0, "a"), batchAt(0, "a"), slices.Clone(valid)
	corrupt[len(corrupt)-1]++
	old[magicAt], newer[7] = 1, 99
	claimsSize := func(b *kmsg.RecordBatch) {
		b.Attributes, b.Records = int16(kgo.CodecSnappy), binary.AppendUvarint(nil, MaxFrame+1)
	}
	for cause, frame := range map[string][]byte{
		"does not begin with a header":                  framed([]byte("abc")),
		"a request of Produce v9 cannot be decoded":     framed(valid[sizeBytes : len(valid)-9]),
		"Produce v99 is newer":                          newer,
		"wrong checksum":                                frameOf(produceRequest("t", 0, -1, corrupt)),
		"the format v1":                                 frameOf(produceRequest("t", 0, -1, old)),
		"a record batch cannot be decoded":              frameOf(produceRequest("t", 0, -1, batchAt(0, "a", func(b *kmsg.RecordBatch) { b.NumRecords++ }))),
		"a decompressed batch exceeds the limit of 128": frameOf(produceRequest("t", 0, -1, batchAt(0, "a", claimsSize))),
	} {
		for _, accepts := range []bool{false, true} {
			reply := produced(0, 0, -1)
			reply.Topics[0].Partitions[0].ErrorCode = either(accepts, kerr.CorruptMessage.Code, 0)
			_, _, undecodable := decodeRequest(frame)
			closes := undecodable != nil && !accepts
			var forwarded atomic.Bool
			r := start(t, time.Second, stubBroker(t, func(got []byte) []byte {
				forwarded.Store(slices.Equal(got, frame))
				return either(closes, replyTo(valid, reply), hangsUp)
			}))
			client := dial(t, r.Address())
			if closes {
				client.send(frame)
				client.requireDisconnected()
			} else {
				require.Equal(t, replyTo(valid, reply), client.exchange(frame), cause)
			}
			client.Close()
			require.True(t, forwarded.Load(), cause)
			if errors := stop(t, r).Errors; accepts {
				require.Contains(t, strings.Join(errors, "\n"), cause)
			} else {
				require.Empty(t, errors, cause)
			}
		}
	}
}

func TestRepliesHaveTheUsersHostAndPort(t *testing.T) {
	var broker string
	broker = stubBroker(t, func(frame []byte) []byte {
		return replyTo(frame, &kmsg.FindCoordinatorResponse{Host: "localhost", Port: int32(must(net.ResolveTCPAddr("tcp", broker)).Port)})
	})
	for listen, want := range map[string]string{"localhost:0": "localhost", "127.0.0.1:0": "127.0.0.1"} {
		r := startWith(t, Options{Bootstrap: []string{broker}, Listen: listen, Patience: time.Second})
		named := dial(t, r.Address()).request(&kmsg.FindCoordinatorRequest{}).(*kmsg.FindCoordinatorResponse)
		require.Equal(t, want, named.Host)
		require.Equal(t, r.Address(), net.JoinHostPort(named.Host, fmt.Sprint(named.Port)))
	}
}

func TestTLSIsRefused(t *testing.T) {
	r := start(t, time.Second, stubBroker(t, nil))
	require.Error(t, tls.Client(dial(t, r.Address()).Conn, &tls.Config{ServerName: "localhost"}).Handshake())
	require.Equal(t, []string{"disconnected a client: it uses TLS, which cannot be recorded; use a listener with PLAINTEXT or SASL_PLAINTEXT"}, stop(t, r).Errors)

	broker := must(net.Listen("tcp", "127.0.0.1:0"))
	defer broker.Close()
	go func() {
		for conn, err := broker.Accept(); err == nil; conn, err = broker.Accept() {
			_, _ = conn.Write([]byte{21, 3, 3, 0, 2, 2, 80}) // the alert of a Kafka broker
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	out := filepath.Join(t.TempDir(), "history")
	_, err := Start(t.Context(), Options{Bootstrap: []string{broker.Addr().String()}, Listen: "127.0.0.1:0", Out: out})
	require.ErrorContains(t, err, "it uses TLS")
	require.NoFileExists(t, out)
}

func TestBrokersBadBytesLeaveTheOutcomeUnknown(t *testing.T) {
	for cause, spoil := range map[string]func([]byte) []byte{
		"a reply to Produce v9 cannot be decoded": func(reply []byte) []byte { return framed(reply[sizeBytes : len(reply)-9]) },
		"does not belong to the request":          func(reply []byte) []byte { return framed(append([]byte{9}, reply[sizeBytes+1:]...)) },
		"exceeds the limit":                       func([]byte) []byte { return []byte("HTTP/1.1") },
	} {
		r := start(t, time.Second, stubBroker(t, func(frame []byte) []byte { return spoil(replyTo(frame, produced(0, 0, -1))) }))
		client := dial(t, r.Address())
		client.send(frameOf(produceRequest("t", 0, -1, batchAt(0, "a"))))
		client.requireDisconnected()
		o := stop(t, r)
		require.Contains(t, strings.Join(o.Errors, "\n"), cause)
		require.Contains(t, o.text, `"type":"info","f":"Produce"`)
	}
}

func TestOpenRequestsEndWithAnUnknownOutcome(t *testing.T) {
	var received sync.WaitGroup
	received.Add(2)
	r := start(t, time.Minute, stubBroker(t, func([]byte) []byte {
		received.Done()
		return nil
	}))
	client := dial(t, r.Address())
	client.send(append(frameOf(produceRequest("t", 0, -1, batchAt(0, "a"))), frameOf(commitRequest("t", 0, 1))...))
	received.Wait()
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	summary, err := r.Finish(interrupted, nil)
	require.NoError(t, err)
	o := judge(t, r.options.Out, summary)
	require.Equal(t, []string{"the final read is incomplete: it was interrupted"}, o.Errors)
	require.Equal(t, 2, o.Operations)
	require.Equal(t, 2, strings.Count(o.text, `"type":"info"`)-strings.Count(o.text, "nemesis"))
}

func TestCredentialsStayOutOfTheHistory(t *testing.T) {
	const secret = "\x00alice\x00secret"
	for version, login := range [][]byte{framed([]byte(secret)), frameOf(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(secret)})} {
		r := start(t, time.Second, stubBroker(t, func(frame []byte) []byte {
			switch h, _, _ := decodeRequest(frame); {
			case slices.Equal(frame, login):
				return either(version == 1, framed(nil), replyTo(frame, &kmsg.SASLAuthenticateResponse{}))
			case h.key == kmsg.SASLHandshake:
				return replyTo(frame, &kmsg.SASLHandshakeResponse{})
			}
			return replyTo(frame, produced(0, 0, -1))
		}))
		client := dial(t, r.Address())
		client.request(&kmsg.SASLHandshakeRequest{Version: int16(version), Mechanism: "PLAIN"})
		client.exchange(login)
		client.request(produceRequest("t", 0, -1, batchAt(0, "a")))
		client.Close()
		o := stop(t, r)
		require.Equal(t, Summary{Operations: 1}, o.Summary)
		require.NotRegexp(t, "alice|secret", o.text)
	}
}

// The broker answers only the first request of a connection, as Kafka does without a login.
func TestFinalReadWithoutALoginPreventsAPass(t *testing.T) {
	broker := must(net.Listen("tcp", "127.0.0.1:0"))
	defer broker.Close()
	go func() {
		for conn, err := broker.Accept(); err == nil; conn, err = broker.Accept() {
			in := newFrameReader(conn)
			if frame, err := in.next(); err == nil {
				h, _, _ := decodeRequest(frame)
				_, _ = conn.Write(replyTo(frame, either[kmsg.Response](h.key == kmsg.Produce, &kmsg.ApiVersionsResponse{}, produced(0, 0, -1))))
			}
			conn.Close()
		}
	}()
	r := start(t, time.Millisecond, broker.Addr().String())
	dial(t, r.Address()).request(produceRequest("t", 0, -1, batchAt(0, "a")))
	require.Contains(t, strings.Join(finish(t, r).Errors, "\n"), "require a login")
}

func TestOnlyARecordingIsReplacedAndOnlyByForce(t *testing.T) {
	o := Options{Bootstrap: []string{stubBroker(t, nil)}, Listen: "127.0.0.1:0", Out: filepath.Join(t.TempDir(), "history"), Patience: time.Second}
	stop(t, must(Start(t.Context(), o)))
	earlier := must(os.ReadFile(o.Out))
	_, err := Start(t.Context(), o)
	require.ErrorContains(t, err, "holds an earlier recording")
	require.Equal(t, earlier, must(os.ReadFile(o.Out)))

	o.Force = true
	stop(t, must(Start(t.Context(), o)))
	require.NoError(t, os.WriteFile(o.Out, []byte("notes"), 0o644))
	_, err = Start(t.Context(), o)
	require.ErrorContains(t, err, "is not a recording")
	require.Equal(t, "notes", string(must(os.ReadFile(o.Out))))
}

func TestMemoryDoesNotGrowWithTheRecording(t *testing.T) {
	suite.Integration(t)
	s, offset := newScript(t, 3), int64(0)
	heapAfter := func(rounds int) int64 {
		for range rounds {
			for _, acks := range []int16{-1, 1, 0} {
				s.a.write(acks, offset, "abcdefgh", numbered(1, int32(offset)))
				offset += 8
			}
			s.a.read(offset-16, holding(offset, batchAt(offset-16, "abcdefgh"), batchAt(offset-8, "abcdefgh")))
			s.a.commit(offset)
		}
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const rounds = 20_000
	before := heapAfter(1000)
	require.Less(t, heapAfter(rounds)-before, int64(4*rounds), "less than a byte for each request")
	runtime.KeepAlive(s)
}
