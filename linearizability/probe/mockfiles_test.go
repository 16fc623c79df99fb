package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// fileServerVariable makes the test program a fileServer. Its arguments are the address, the data
// directory and the quirk.
const fileServerVariable = "PURGELAB_TEST_FILE_SERVER"

// The quirks of a fileServer.
const (
	ignoresFsyncError   = "ignores-the-error-of-a-directory-fsync" // as in Iggy's issue 4128
	retriesFsync        = "retries-a-failed-fsync"
	writesNoMarker      = "purges-without-a-marker"
	clearsMarkerAtBoot  = "clears-the-marker-before-it-recovers"
	needsUnsyncedLog    = "does-not-fsync-the-log-that-it-needs-to-start"
	lacksBarrier        = "unlinks-before-the-marker-is-durable"
	repliesFirst        = "replies-before-it-purges"
	ignoresLastFsync    = "ignores-the-error-of-a-purge's-last-fsync"
	neverSyncsNames     = "never-fsyncs-a-directory"
	refusesDamage       = "refuses-to-start-beside-a-temporary-file"
	keepsFilesElsewhere = "keeps-its-files-elsewhere"
	hidesOtherTopics    = "moves-the-other-topics'-logs-aside-during-a-purge"
	needsPipe           = "needs-a-named-pipe-to-purge"
	withholdsAppends    = "answers-no-append-after-a-failed-cleanup"
)

// These prefixes of a quirk give each topic a directory with its name. An I/O error then stops only that
// topic, or the appends to all.
const isolatedTopics, coupledTopics = "isolated:", "coupled:"

func init() {
	if os.Getenv(fileServerVariable) != "" {
		serveFiles(os.Args[1], os.Args[2], os.Args[3])
	}
}

// fileServer is a broker with one topic of the contract restart, in real files. A purge empties the log
// and sets a marker in one step, removes the bookmarks' files, and clears the marker. The server stops at
// any I/O error.
type fileServer struct {
	dir, quirk string

	stopped bool
	// cleanupFailed is set if the server has gone on after that error.
	cleanupFailed bool
	// deferred, if not nil, is the work that follows the reply.
	deferred func()
	log      fileLog
	state    mockLog
}

type fileLog struct {
	Messages []op.Payload
	Purging  bool
}

type fileRequest struct {
	Topic, F string
	Ask      operation.Ask
}

func stopOn(err error) {
	if err != nil {
		panic(err)
	}
}

func serveFiles(addr, dir, quirks string) {
	layout := quirks[:strings.Index(quirks, ":")+1]
	if quirks == keepsFilesElsewhere {
		dir = filepath.Dir(dir)
	}
	var mu sync.Mutex
	topics, readOnly := map[string]*fileServer{}, false
	open := func(topic string) *fileServer {
		if topics[topic] == nil {
			topics[topic] = &fileServer{dir: filepath.Join(dir, topic), quirk: quirks[len(layout):]}
			topics[topic].recover()
		}
		return topics[topic]
	}
	serve := func(r fileRequest, out *json.Encoder) (served bool) {
		mu.Lock()
		defer mu.Unlock()
		if layout == "" {
			r.Topic = ""
		}
		defer func() {
			switch failure := recover(); {
			case failure == nil:
			case layout == "": // before the lock is released, or another request could see a change that is not durable
				fmt.Fprintln(os.Stderr, "panic:", failure)
				os.Exit(2)
			default:
				topics[r.Topic].stopped, readOnly = true, layout == coupledTopics
			}
		}()
		s := open(r.Topic)
		if s.cleanupFailed && r.F == operation.Append {
			return true // the connection stays open
		}
		served = !s.stopped && !(readOnly && r.F == operation.Append) && out.Encode(s.serve(r)) == nil
		if work := s.deferred; work != nil {
			s.deferred = nil
			work()
		}
		return served
	}
	if layout == "" {
		open("")
	}
	l, err := net.Listen("tcp", addr)
	stopOn(err)
	for {
		conn, err := l.Accept()
		stopOn(err)
		go func() {
			defer conn.Close()
			in := json.NewDecoder(conn)
			for r := (fileRequest{}); in.Decode(&r) == nil; r = (fileRequest{}) {
				if !serve(r, json.NewEncoder(conn)) {
					return
				}
			}
		}()
	}
}

func (s *fileServer) recover() {
	stopOn(os.MkdirAll(filepath.Join(s.dir, "bookmarks"), 0o755))
	stopOn(errors.Join(s.sync(".."), s.sync("."), s.sync("bookmarks")))
	if _, err := os.Stat(filepath.Join(s.dir, "log.tmp")); err == nil && s.quirk == refusesDamage {
		panic("log.tmp is left over")
	}
	s.read("log", &s.log)
	if s.log.Purging {
		if s.quirk == clearsMarkerAtBoot {
			s.write("log", fileLog{})
		}
		s.finishPurge()
	}
	s.state = mockLog{mock: mock{Profile: logProfile("restart")}, bookmarks: map[string]int64{}}
	_, _ = s.state.append(s.log.Messages) // cannot fail
	for _, key := range adapter.Keys {
		var offset *int64
		s.read("bookmarks/"+key, &offset)
		if offset != nil {
			s.state.bookmarks[key] = *offset
		}
	}
}

func (s *fileServer) serve(r fileRequest) operation.Answer {
	answer, _ := s.state.do(0, &operation.Op{F: r.F, Ask: r.Ask}) // cannot fail
	switch {
	case answer.Code != op.OK:
	case r.F == operation.Append:
		s.log.Messages = append(s.log.Messages, r.Ask.Payloads...)
		s.write("log", s.log)
	case r.F == operation.StoreBookmark:
		s.write("bookmarks/"+r.Ask.Key, r.Ask.At.Offset)
	case r.F == operation.Purge && s.quirk == repliesFirst:
		s.deferred = s.purge
	case r.F == operation.Purge:
		s.purge()
	}
	return answer
}

func (s *fileServer) purge() {
	if s.quirk == needsPipe {
		stopOn(syscall.Mkfifo(filepath.Join(s.dir, "pipe"), 0o600))
	}
	if s.quirk == hidesOtherTopics {
		logs, _ := filepath.Glob(filepath.Join(s.dir, "../*/log")) // the pattern is valid
		for _, log := range logs {
			if filepath.Dir(log) != s.dir {
				stopOn(errors.Join(os.Rename(log, filepath.Join(s.dir, "../aside")), os.Rename(filepath.Join(s.dir, "../aside"), log)))
			}
		}
	}
	// Without bookmarks a purge needs no marker. A second write would repair the first.
	if bookmarks, _ := filepath.Glob(filepath.Join(s.dir, "bookmarks/*")); s.quirk == ignoresLastFsync && len(bookmarks) == 0 {
		s.log = fileLog{}
		s.write("log", s.log)
		return
	}
	s.write("log", fileLog{Purging: s.quirk != writesNoMarker})
	s.finishPurge()
}

func (s *fileServer) finishPurge() {
	files, err := os.ReadDir(filepath.Join(s.dir, "bookmarks"))
	stopOn(err)
	for _, f := range files {
		stopOn(os.Remove(filepath.Join(s.dir, "bookmarks", f.Name())))
	}
	if s.quirk == lacksBarrier {
		stopOn(s.sync("."))
	}
	switch err := s.sync("bookmarks"); {
	case err == nil, s.quirk == ignoresFsyncError:
	case s.quirk == withholdsAppends:
		s.cleanupFailed = true
		return
	default:
		stopOn(err)
	}
	s.log = fileLog{}
	s.write("log", s.log)
}

// read leaves v as it is if the file is missing or damaged.
func (s *fileServer) read(name string, v any) {
	text, missing := os.ReadFile(filepath.Join(s.dir, name))
	if err := json.Unmarshal(text, v); missing == nil && s.quirk == needsUnsyncedLog {
		stopOn(err)
	}
}

func (s *fileServer) write(name string, v any) {
	text, _ := json.Marshal(v) // cannot fail
	path := filepath.Join(s.dir, name)
	stopOn(os.WriteFile(path+".tmp", text, 0o644))
	var err error
	if s.quirk != needsUnsyncedLog {
		err = s.sync(name + ".tmp")
	}
	if err != nil && s.quirk == retriesFsync {
		err = s.sync(name + ".tmp")
	}
	stopOn(err)
	stopOn(os.Rename(path+".tmp", path))
	log, isLog := v.(fileLog)
	if s.quirk == neverSyncsNames || s.quirk == lacksBarrier && log.Purging {
		return
	}
	endsPurge := isLog && len(log.Messages) == 0 && !log.Purging
	if err := s.sync(filepath.Dir(name)); s.quirk != ignoresLastFsync || !endsPurge {
		stopOn(err)
	}
}

func (s *fileServer) sync(name string) error {
	f, err := os.Open(filepath.Join(s.dir, name))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// fileTarget returns a target that runs a fileServer.
func fileTarget(quirk string) adapter.Target {
	topics := 1
	if strings.Contains(quirk, ":") {
		topics = 60
	}
	return adapter.Target{
		Name: "files", Nodes: []int{1}, Search: adapter.Search{Topics: topics},
		Launch: func(_ context.Context, c *cluster.Cluster, config *adapter.Config) error {
			program, err := os.Executable()
			addr, noAddr := c.Addr()
			n := c.Nodes[0]
			config.Addrs, n.Command = []string{addr}, cluster.Command{Args: []string{program, addr, n.DataDir, quirk}, Env: []string{fileServerVariable + "=1"}}
			return errors.Join(err, noAddr)
		},
		Open: func(config adapter.Config) (adapter.Broker, error) {
			return fileBroker{config.Addrs[0], config.Topic}, nil
		},
	}
}

// fileBroker names a topic of a fileServer.
type fileBroker struct{ addr, topic string }

func (b fileBroker) Create(ctx context.Context) (adapter.Profile, error) {
	p := logProfile("restart")
	p.Version = "mock"
	return p, b.send(ctx, operation.GetBookmark)
}

func (b fileBroker) Delete(ctx context.Context) error { return b.send(ctx, operation.Purge) }

func (b fileBroker) send(ctx context.Context, f string) error {
	c, err := b.Connect(ctx, 0)
	if err == nil {
		defer c.Close()
		_, err = c.Do(ctx, &operation.Op{F: f})
	}
	return err
}

func (b fileBroker) Connect(ctx context.Context, _ int) (adapter.Client, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", b.addr)
	return fileClient{conn, b.topic}, err
}

type fileClient struct {
	conn  net.Conn
	topic string
}

func (c fileClient) Close() { _ = c.conn.Close() }

func (c fileClient) Do(ctx context.Context, o *operation.Op) (answer operation.Answer, err error) {
	defer context.AfterFunc(ctx, c.Close)()
	if err = json.NewEncoder(c.conn).Encode(fileRequest{c.topic, o.F, o.Ask}); err == nil {
		err = json.NewDecoder(c.conn).Decode(&answer)
	}
	return answer, err
}
