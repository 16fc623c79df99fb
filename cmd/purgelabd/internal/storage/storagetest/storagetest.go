// Package storagetest provides a fresh database of each storage engine for tests,
// and starts the servers that they need. A test reaches a database through its bare
// driver too, to see what is physically stored and to cause an outage.
package storagetest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/sqlstore"
	"purgelab/internal/suite"
)

// The login of the test servers.
const (
	User     = "purgelab"
	Password = "never-in-a-log"
)

// Database is a database for one test, initially empty.
type Database interface {
	// URL is the database's --storage URL.
	URL() string
	// Open opens the database as purgelabd does.
	Open(testing.TB) (storage.Store, error)
	// Contents returns all stored batches, one after the other.
	Contents(testing.TB) []byte
	// SetSchema overwrites the schema version. No store may be open.
	SetSchema(t testing.TB, version int)
	// Interrupt makes writes fail until heal is called.
	Interrupt(testing.TB) (heal func())
	// Bare returns a function that stores values with the bare driver, in one
	// statement or request that is as durable as a commit. No store may be open.
	Bare(testing.TB) func(values [][]byte)
}

// Engine is a kind of database.
type Engine struct {
	Name string
	// New creates a database, which is removed with the test or with its server.
	New func(testing.TB) Database
	// Server returns the engine's running server. It is nil for an embedded engine.
	Server func(testing.TB) *Server

	builtIn bool // needs no server or download
}

var engines = []Engine{
	{Name: "memory", New: newMemory, builtIn: true},
	{Name: "libsql", New: newLibSQL, builtIn: sqlstore.HasLibSQL},
	{Name: "turso", New: newTurso, builtIn: true},
	{Name: "postgres", New: newPostgres, Server: postgres.get},
	{Name: "s3", New: newS3, Server: seaweedFS.get},
	{Name: "slatedb", New: newLocalSlateDB},
	{Name: "slatedb-s3", New: newSlateDBOnS3, Server: seaweedFS.get},
}

// Engines returns the requested engines, or in a suite without servers those that need no server or
// download. A test of a requested engine fails if its server or library is missing.
func Engines() []Engine {
	return slices.DeleteFunc(slices.Clone(engines), func(e Engine) bool {
		if len(suite.Servers()) == 0 {
			return !e.builtIn
		}
		return !suite.Requested(e.Name)
	})
}

// Main runs the tests of a package, stops the servers and returns the exit code.
func Main(m *testing.M) int {
	code := m.Run()
	if err := errors.Join(postgres.close(), seaweedFS.close()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// sharedServer is started by the first test that needs it.
type sharedServer struct {
	start  func() (*Server, error)
	once   sync.Once
	server *Server
	err    error
}

var postgres, seaweedFS = &sharedServer{start: startPostgres}, &sharedServer{start: startSeaweedFS}

func (s *sharedServer) get(t testing.TB) *Server {
	s.once.Do(func() { s.server, s.err = s.start() })
	require.NoError(t, s.err)
	return s.server
}

func (s *sharedServer) close() error {
	if s.server == nil {
		return nil
	}
	return s.server.Close()
}

// location is the URL of a test database. Implementations of Database embed it to share the methods
// that depend only on the URL.
type location string

func (l location) URL() string { return string(l) }

func (l location) Open(t testing.TB) (storage.Store, error) {
	return storage.Open(t.Context(), string(l))
}

var lastName atomic.Int64

// newName returns an unused name for a schema or a key prefix.
func newName() string { return fmt.Sprintf("test%d", lastName.Add(1)) }
