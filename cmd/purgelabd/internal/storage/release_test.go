package storage_test

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/internal/suite"
)

// The archives in releaseDir hold what the purgelabd of that release stored:
//
//	data1/, data2/, ...   the data directory of each node
//	db1/, db2/, ...       its database; see storagetest.Backup
//	clients.json          the sessions and the producer ID that it issued
//
// They must not change. This command wrote them, with the servers and libraries of make engines:
//
//	PURGELAB_SUITE=nightly go test -run TestWriteRelease -release PURGELABD
const releaseDir = "testdata/b1f7674"

var releaseBinary = flag.String("release", "", "the purgelabd `program` with which TestWriteRelease writes the fixtures")

// release describes one archive of the data that an earlier release of purgelabd stored.
type release struct {
	name   string
	engine storagetest.Engine
	nodes  int
	// sealed means that the nodes were started once on empty databases, which sealed the partitions
	// that had a checkpoint.
	sealed bool
}

func releases(t *testing.T) []release {
	all := []release{{name: "segments", engine: segments, nodes: 1}, {name: "segments-cluster", engine: segments, nodes: 3}}
	for _, e := range storagetest.Engines() {
		all = append(all, release{name: e.Name, engine: e, nodes: 1})
		if e.Name == "turso" {
			all = append(all, release{name: "turso-sealed-cluster", engine: e, nodes: 3, sealed: true})
		}
	}
	return all
}

func (r release) archive() string { return filepath.Join(releaseDir, r.name+".zip") }

// issued holds the sessions and the producer ID that the earlier release gave to its clients.
type issued struct {
	Sessions map[string]int64 // by topic
	Purger   int64
	Producer int64
}

// site is a stopped cluster with a database for each node.
type site struct {
	*servertest.Cluster
	t        *testing.T
	backends []*backend
}

func newSite(t *testing.T, r release) *site {
	s := &site{t: t}
	for range r.nodes {
		s.backends = append(s.backends, newBackend(t, r.engine))
	}
	s.Cluster = servertest.New(t, servertest.Options{Nodes: r.nodes, Args: func(id int) []string {
		return append(s.backends[id-1].args(), "--compact-ops", "8", "--file-kib", "1")
	}})
	return s
}

func (s *site) kafka(producer int64) *client {
	c := newClient(s.t, s.Nodes...)
	s.t.Cleanup(c.kafka.Close)
	c.producer = producer
	return c
}

// answer has the fields of the HTTP API that these tests look at.
type answer struct {
	Code, Position string
	Session        int64
	Records        []struct{ Payload string }
	Partitions     []struct{ State string }
}

// call repeats a request while it is refused without effect. route is a method and a path.
func (s *site) call(route, body string, args ...any) (a answer) {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	eventually(s.t, func() error {
		request, err := http.NewRequest(method, "http://"+s.Nodes[0].HTTP+"/v1"+path, strings.NewReader(fmt.Sprintf(body, args...)))
		require.NoError(s.t, err)
		request.Close = true
		r, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer r.Body.Close()
		a = answer{}
		require.NoError(s.t, json.NewDecoder(r.Body).Decode(&a))
		if r.StatusCode == http.StatusServiceUnavailable {
			return errors.New(a.Code)
		}
		return nil
	})
	return a
}

// ok is call for a request that must succeed.
func (s *site) ok(route, body string, args ...any) answer {
	s.t.Helper()
	a := s.call(route, body, args...)
	require.Equal(s.t, "ok", a.Code, route)
	return a
}

func on(topic, operation string) string {
	return "POST /topics/" + topic + "/partitions/0/" + operation
}

// run starts the earlier release of purgelabd on every node, and returns a function that stops
// those processes with a signal.
func (s *site) run(program string, args func(id int) []string) (stop func(syscall.Signal)) {
	var processes []*exec.Cmd
	for _, n := range s.Nodes {
		cmd := exec.CommandContext(s.t.Context(), program, slices.Concat(n.Args, args(n.ID))...)
		require.NoError(s.t, cmd.Start())
		processes = append(processes, cmd)
	}
	return func(signal syscall.Signal) {
		for _, cmd := range processes {
			require.NoError(s.t, cmd.Process.Signal(signal))
		}
		for _, cmd := range processes {
			require.Equal(s.t, signal == syscall.SIGTERM, cmd.Wait() == nil)
		}
	}
}

// TestWriteRelease writes the fixtures with the program of -release. By default it writes temporary
// ones with the current program.
func TestWriteRelease(t *testing.T) {
	suite.Nightly(t)
	program, dir := *releaseBinary, releaseDir
	if program == "" {
		program, dir = suite.Purgelabd(t), t.TempDir()
	}
	for _, r := range releases(t) {
		t.Run(r.name, func(t *testing.T) {
			s, same := newSite(t, r), func(int) []string { return nil }
			stop := s.run(program, same)
			clients := s.fill()
			stop(syscall.SIGTERM)
			stop = s.run(program, same)
			s.useSessions(&clients)
			switch {
			case !r.sealed:
				stop(syscall.SIGKILL) // the sessions are only in the journals
			case *releaseBinary == "":
				stop(syscall.SIGTERM)
				s.requireRefusalOfEmptyDatabases(program, r.engine)
			default:
				stop(syscall.SIGTERM)
				stop = s.run(program, func(int) []string { return newBackend(t, r.engine).args() })
				s.awaitSeal()
				stop(syscall.SIGTERM)
			}
			archive := filepath.Join(dir, filepath.Base(r.archive()))
			s.pack(archive, clients)
			require.Equal(t, clients, newSite(t, r).unpack(archive))
		})
	}
}

// fill writes the topics that TestUpgrade expects, and returns the sessions and the producer ID that
// the cluster issued for them.
func (s *site) fill() issued {
	for _, name := range []string{"ordered", "again", "deleted", "second"} {
		s.ok("PUT /topics/"+name, ``)
		s.ok(on(name, "append"), `{"payloads":["first"]}`)
	}
	clients := issued{Purger: s.ok("POST /register-purger", ``).Session}
	s.ok("POST /topics/ordered/purge", `{"session":%d,"sequence":1}`, clients.Purger)
	for i := range 20 {
		s.ok(on("ordered", "append"), `{"payloads":["m%d"]}`, i)
	}
	s.ok(on("ordered", "store-bookmark"), `{"key":"group-1","at":"i1:g1:17"}`)
	s.ok("DELETE /topics/deleted", ``)
	s.ok("DELETE /topics/again", ``)
	s.ok("PUT /topics/again", ``)
	s.ok(on("again", "append"), `{"payloads":["first"]}`)
	s.ok(on("second", "seal"), `{"incarnation":1}`)
	s.ok(on("second", "poll"), `{"incarnation":2}`)

	c := s.kafka(-1)
	c.createTopic(1)
	c.produce(0, 0, 20)
	require.NoError(s.t, c.settle(func() error { return c.deleteRecords(6).err }))
	c.commitOffset(12)
	clients.Producer = c.producer
	return clients
}

const sessionAppend = `{"payloads":["last"],"session":%d,"sequence":%d}`

func (s *site) useSessions(clients *issued) {
	clients.Sessions = map[string]int64{}
	for _, name := range []string{"ordered", "again", "second"} {
		clients.Sessions[name] = s.ok(on(name, "register"), ``).Session
		s.ok(on(name, "append"), sessionAppend, clients.Sessions[name], 1)
	}
}

// requireRefusalOfEmptyDatabases checks that the current program does not start where the release sealed its partitions.
func (s *site) requireRefusalOfEmptyDatabases(program string, engine storagetest.Engine) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for _, n := range s.Nodes {
		out, err := exec.CommandContext(ctx, program, slices.Concat(n.Args, newBackend(s.t, engine).args())...).CombinedOutput()
		require.Error(s.t, err)
		require.NoError(s.t, ctx.Err())
		require.Contains(s.t, string(out), "the store has no stamp of this node")
	}
}

func (s *site) awaitSeal() {
	eventually(s.t, func() error {
		if state := s.ok("GET /topics/ordered", ``).Partitions[0].State; state != "sealed" {
			return errors.New(state)
		}
		return nil
	})
	for range 20 { // these ops of the metadata plane leave time for the reports
		s.ok("POST /register-purger", ``)
	}
}

func (s *site) pack(archive string, clients issued) {
	t, dir := s.t, s.t.TempDir()
	for i, n := range s.Nodes {
		require.NoError(t, os.CopyFS(filepath.Join(dir, fmt.Sprint("data", n.ID)), os.DirFS(n.Dir)))
		if b := s.backends[i]; b.db != nil && !b.inMemory() {
			storagetest.Backup(t, b.db, filepath.Join(dir, fmt.Sprint("db", n.ID)))
		}
	}
	text, err := json.Marshal(clients)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "clients.json"), text, 0o644))
	require.NoError(t, os.MkdirAll(filepath.Dir(archive), 0o755))
	file, err := os.Create(archive)
	require.NoError(t, err)
	w := zip.NewWriter(file)
	require.NoError(t, errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), file.Close()))
}

func (s *site) unpack(archive string) (clients issued) {
	t := s.t
	r, err := zip.OpenReader(archive)
	require.NoError(t, err)
	defer r.Close()
	subdir := func(name string, id int) fs.FS {
		sub, err := fs.Sub(r, fmt.Sprint(name, id))
		require.NoError(t, err)
		return sub
	}
	for i, n := range s.Nodes {
		require.NoError(t, os.CopyFS(n.Dir, subdir("data", n.ID)))
		if b := s.backends[i]; b.db != nil && !b.inMemory() {
			storagetest.Restore(t, b.db, subdir("db", n.ID))
		}
	}
	text, err := fs.ReadFile(r, "clients.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &clients))
	return clients
}
