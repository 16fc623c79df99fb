package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// raceServerVariable makes the test program run serveRaces.
const raceServerVariable = "PURGELAB_TEST_RACE_SERVER"

// The quirks of serveRaces.
const (
	locksEachRequest = "correct"
	deletesUnlocked  = "deletes-without-the-topic's-lock" // and so overwrites an append
	ignoresFailedPut = "ignores-a-failed-write"
	deadlocks        = "never-answers-a-deletion-once-two-have-overlapped"
	repeatsAppend    = "repeats-an-append-whose-write-failed"
	ignoresFailedGet = "takes-a-failed-read-for-an-empty-log"
	hasHeartbeat     = "rewrites-a-blob-every-20-ms"
	exitsWithOne     = "exits-with-1-at-SIGTERM"
)

func init() {
	if os.Getenv(raceServerVariable) != "" {
		serveRaces(os.Args[1], blobs{os.Args[2], os.Args[3]}, os.Args[4])
	}
}

// serveRaces is a broker that speaks the protocol of fileServer. It stores each topic as one blob, which lists its writes.
func serveRaces(addr string, store blobs, quirk string) {
	var locks sync.Map
	var deleting atomic.Int32
	go workInBackground(store, quirk)
	serve := func(r fileRequest) (operation.Answer, error) {
		if quirk == deadlocks && r.F == operation.DeleteRecords {
			if deleting.Add(1) > 1 {
				select {}
			}
			defer deleting.Add(-1)
		}
		if lock, _ := locks.LoadOrStore(r.Topic, new(sync.Mutex)); quirk != deletesUnlocked || r.F != operation.DeleteRecords {
			lock.(*sync.Mutex).Lock()
			defer lock.(*sync.Mutex).Unlock()
		}
		var requests []fileRequest
		var answer operation.Answer
		blob, err := store.get(r.Topic)
		if quirk == ignoresFailedGet && r.F == operation.Poll {
			err = nil
		}
		if err == nil && len(blob) > 0 {
			err = json.Unmarshal(blob, &requests)
		}
		log := mockLog{mock: mock{Profile: logProfile("continue")}}
		requests = append(requests, r)
		for _, r := range requests {
			answer, _ = log.do(0, &operation.Op{F: r.F, Ask: r.Ask}) // cannot fail
		}
		if err == nil && (r.F == operation.Append || r.F == operation.DeleteRecords) {
			blob, _ = json.Marshal(requests) // cannot fail
			if err = store.put(r.Topic, blob); quirk == ignoresFailedPut {
				err = nil
			}
		}
		return answer, err
	}
	l, err := net.Listen("tcp", addr)
	stopOn(err)
	acceptEach(l, func(conn net.Conn) {
		in := json.NewDecoder(conn)
		for r := (fileRequest{}); in.Decode(&r) == nil; r = (fileRequest{}) {
			answer, err := serve(r)
			if err != nil && quirk == repeatsAppend && r.F == operation.Append {
				answer, err = serve(r)
			}
			if err != nil || json.NewEncoder(conn).Encode(answer) != nil {
				return
			}
		}
	})
}

func workInBackground(store blobs, quirk string) {
	for quirk == hasHeartbeat {
		_ = store.put("alive", []byte("1"))
		time.Sleep(20 * time.Millisecond)
	}
	if quirk == exitsWithOne {
		stopped := make(chan os.Signal, 1)
		signal.Notify(stopped, syscall.SIGTERM)
		<-stopped
		os.Exit(1)
	}
}

func acceptEach(l net.Listener, serve func(net.Conn)) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		go func() {
			defer conn.Close()
			serve(conn)
		}()
	}
}

// blobs is the client of a store of the kind disk, postgres or s3. place is its directory or address.
type blobs struct{ kind, place string }

func (b blobs) get(name string) ([]byte, error) {
	switch b.kind {
	case "postgres":
		return b.query(fmt.Sprintf("select blob from topics where name = '%s'", name))
	case "s3":
		return b.request(http.MethodGet, name, nil)
	}
	blob, err := os.ReadFile(filepath.Join(b.place, name))
	if errors.Is(err, os.ErrNotExist) { // the topic is new
		return nil, nil
	}
	return blob, err
}

func (b blobs) put(name string, blob []byte) (err error) {
	switch b.kind {
	case "postgres":
		_, err = b.query(fmt.Sprintf("insert into topics values ('%s', '%s')", name, blob))
	case "s3":
		_, err = b.request(http.MethodPut, name, blob)
	default:
		f, failed := os.CreateTemp(b.place, name+".")
		stopOn(failed)
		_, err = f.Write(blob)
		err = errors.Join(err, f.Close(), os.Rename(f.Name(), filepath.Join(b.place, name)))
	}
	return err
}

func (b blobs) request(method, name string, body []byte) ([]byte, error) {
	request, _ := http.NewRequest(method, "http://"+b.place+"/bucket/"+name, bytes.NewReader(body)) // the URL is valid
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

func (b blobs) query(sql string) (value []byte, err error) {
	conn, err := net.Dial("tcp", b.place)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "test"}})
	client.Send(&pgproto3.Query{String: sql})
	for err = client.Flush(); err == nil; {
		var m pgproto3.BackendMessage
		switch m, err = client.Receive(); m := m.(type) {
		case *pgproto3.DataRow:
			value = bytes.Clone(m.Values[0])
		case *pgproto3.ErrorResponse:
			return nil, errors.New(m.Message)
		case *pgproto3.CommandComplete:
			return value, nil
		}
	}
	return nil, err
}

// startBlobStore serves as much of postgres or s3 as blobs uses, and returns its URL.
func startBlobStore(t *testing.T, kind string) string {
	var stored sync.Map
	access := func(name string, blob []byte) []byte {
		if len(blob) > 0 {
			stored.Store(name, blob)
		}
		value, _ := stored.LoadOrStore(name, []byte{})
		return value.([]byte)
	}
	if kind == "s3" {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, err := io.ReadAll(r.Body); err == nil {
				_, _ = w.Write(access(r.URL.Path, body))
			}
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go acceptEach(l, func(conn net.Conn) {
		server := pgproto3.NewBackend(conn, conn)
		_, _ = server.ReceiveStartupMessage() // Receive then fails too
		if m, err := server.Receive(); err == nil {
			parts := strings.Split(m.(*pgproto3.Query).String+"''", "'")
			server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
			if !strings.Contains(parts[0], "topics") {
				server.Send(&pgproto3.ErrorResponse{Message: parts[0]})
				_ = server.Flush()
				return
			}
			server.Send(&pgproto3.DataRow{Values: [][]byte{access(parts[1], []byte(parts[3]))}})
			server.Send(&pgproto3.CommandComplete{})
			_ = server.Flush()
		}
	})
	return "postgres://" + l.Addr().String()
}

// raceBroker names a topic of serveRaces.
type raceBroker struct{ fileBroker }

func (b raceBroker) Create(ctx context.Context) (adapter.Profile, error) {
	p := logProfile("continue")
	p.Version = "mock"
	return p, b.send(ctx, operation.GetBookmark)
}

var raceTarget = adapter.Target{
	Name: "races", Nodes: []int{1}, Search: adapter.Search{Topics: 16},
	Open: func(c adapter.Config) (adapter.Broker, error) {
		return raceBroker{fileBroker{c.Addrs[0], c.Topic}}, nil
	},
}
