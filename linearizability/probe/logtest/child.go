package logtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/operation"
)

// These environment variables make the test program a child of TestCrashes. They hold the number of the call of
// TestCrashes within its test, the address to listen on, and the log's directory.
const callVariable, addrVariable, dirVariable = "PURGELAB_LOGTEST_CALL", "PURGELAB_LOGTEST_ADDR", "PURGELAB_LOGTEST_DIR"

func isChild() bool { return os.Getenv(callVariable) != "" }

// calls counts the calls of TestCrashes by test.
var calls sync.Map

// countCall returns the number of this call of TestCrashes within its test, from 1.
func countCall(t *testing.T) int {
	earlier, _ := calls.LoadOrStore(t, 0)
	calls.Store(t, earlier.(int)+1)
	t.Cleanup(func() { calls.Delete(t) })
	return earlier.(int) + 1
}

// request is a message from the test to its child. One without F asks for the description of a new log.
type request struct {
	F   string
	Ask operation.Ask
	// First is the offset at which the log began, and Restarts is Config.RestartsOffsets.
	First    int64
	Restarts bool
	// MayFail is set while a file system call fails. Any other error of the log ends the child.
	MayFail bool
	// Second addresses the log of Sharer.SecondLog.
	Second bool
}

type response struct {
	Answer operation.Answer
	Error  string
	// Features, Semantics, First and Shares describe a new log.
	Features  []operation.Feature
	Semantics string
	First     int64
	Shares    bool
}

// serve opens the log and answers the test's requests until the process is killed. It returns at once if the
// child was started for another call of TestCrashes.
func (c Config) serve(t *testing.T, call int, open func(*testing.T, string) Log) {
	if os.Getenv(callVariable) != strconv.Itoa(call) {
		return
	}
	// The test may connect while the log opens.
	listener, err := net.Listen("tcp", os.Getenv(addrVariable))
	if err != nil {
		t.Fatal(err)
	}
	log := open(t, os.Getenv(dirVariable))
	if t.Failed() {
		t.FailNow()
	}
	var second Log
	if sharer, ok := log.(Sharer); ok {
		if second, err = sharer.SecondLog(); err != nil {
			t.Fatal("opening the second log: ", err)
		}
	}
	var mu sync.RWMutex
	turn := sync.Locker(&mu)
	if c.Concurrent {
		turn = mu.RLocker()
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			defer conn.Close()
			in := json.NewDecoder(conn)
			for q := (request{}); in.Decode(&q) == nil; q = (request{}) {
				addressed := log
				if q.Second {
					addressed = second
				}
				turn.Lock()
				r := answer(addressed, q)
				turn.Unlock()
				if json.NewEncoder(conn).Encode(r) != nil {
					return
				}
			}
		}()
	}
}

func answer(log Log, q request) (r response) {
	var err error
	o := operation.Op{F: q.F, Ask: q.Ask}
	if q.F == "" {
		profile := profileOf(log, q.Restarts)
		r.Features, r.Semantics = profile.Features, profile.Semantics
		_, r.Shares = log.(Sharer)
		r.First, err = firstOffset(log)
	} else if r.Answer, err = (logBroker{log: log, first: q.First}).answer(&o); err != nil {
		err = fmt.Errorf("%s: %w", o.DescribeRequest(), err)
	}
	if err != nil && !q.MayFail {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	} else if err != nil {
		r.Error = err.Error()
	}
	return r
}

// child describes the processes that serve the log of one call of TestCrashes.
type child struct {
	Config
	// accepted is set during a search, and acceptedLines describes it afterwards.
	accepted      *accepted
	acceptedLines []string

	test string
	call int
	// disk is powerfs.FUSE, or empty on a machine without it.
	disk string
	// profile, first and shares describe a new log; see inspect.
	profile adapter.Profile
	first   int64
	shares  bool
}

// command returns the command that serves the log in a node's data directory at an address.
func (c *child) command(nodes *cluster.Cluster, addr string) (cluster.Command, error) {
	var pattern []string
	for name := range strings.SplitSeq(c.test, "/") {
		pattern = append(pattern, "^"+regexp.QuoteMeta(name)+"$")
	}
	program, err := os.Executable()
	return cluster.Command{
		// The last element of the pattern matches none of the test's subtests.
		Args: []string{program, "-test.run=" + strings.Join(append(pattern, "^$"), "/"), fmt.Sprint("-test.short=", testing.Short())},
		Env: []string{
			fmt.Sprint(callVariable, "=", c.call), addrVariable + "=" + addr, dirVariable + "=" + nodes.Nodes[0].DataDir,
			"TMPDIR=" + nodes.Dir(), // a killed child cleans nothing up
		},
	}, err
}

// remoteLog is the adapter.Broker for the log of a child.
type remoteLog struct {
	*child
	addr string
	// mayFail and second are as in request. The former changes only between requests.
	mayFail, second bool
}

func (r *remoteLog) Create(context.Context) (adapter.Profile, error) {
	return adapter.Profile{}, errors.ErrUnsupported // the child creates the log
}

func (r *remoteLog) Delete(context.Context) error { return nil }

// Resolver implements adapter.Fencing. A log has no work of its own that outlives the first write after a restart.
func (r *remoteLog) Resolver(*operation.Op) func(*operation.Op) bool {
	return func(*operation.Op) bool { return true }
}

func (r *remoteLog) Connect(ctx context.Context, _ int) (adapter.Client, error) { return r.dial(ctx) }

func (r *remoteLog) dial(ctx context.Context) (*connection, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.addr)
	if err != nil {
		return nil, adapter.NoEffect(err)
	}
	return &connection{r, conn, json.NewDecoder(conn)}, nil
}

type connection struct {
	*remoteLog
	conn net.Conn
	in   *json.Decoder
}

func (c *connection) Close() { _ = c.conn.Close() }

func (c *connection) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	r, err := c.send(ctx, request{F: o.F, Ask: o.Ask, First: c.first, MayFail: c.mayFail, Second: c.second})
	return r.Answer, err
}

func (c *connection) send(ctx context.Context, q request) (r response, err error) {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetDeadline(time.Now()) })() // the read below reports the error
	if err = json.NewEncoder(c.conn).Encode(q); err == nil {
		err = c.in.Decode(&r)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return r, fmt.Errorf("%w (Config.CallTimeout)", errBlocked)
	case err == nil && r.Error != "":
		return r, errors.New(r.Error)
	}
	return r, err
}
