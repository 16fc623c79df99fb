package storagetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// startPostgres creates a cluster in a temporary directory and starts it.
func startPostgres() (*Server, error) {
	initdb, err := exec.LookPath("initdb")
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(debian) > 0 {
		initdb, err = debian[len(debian)-1], nil
	}
	if err != nil {
		return nil, errors.New("initdb of Postgres is not on PATH; make engines installs it")
	}
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	s := &Server{Addr: "127.0.0.1:" + ports[0]}
	if s.dir, err = os.MkdirTemp("", "postgres"); err != nil {
		return nil, err
	}
	s.args = []string{
		filepath.Join(filepath.Dir(initdb), "postgres"), "-D", "data", "-p", ports[0],
		"-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=",
		"-c", "dynamic_shared_memory_type=mmap", // a killed server leaves nothing outside its directory
	}
	s.ready = func(ctx context.Context) error { return s.execute(ctx, "SELECT 1") }
	s.workers = s.children
	if err := s.initPostgres(initdb); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Server) initPostgres(initdb string) error {
	if os.Geteuid() == 0 { // Postgres refuses to run as root
		nobody, err := user.Lookup("nobody")
		if err != nil {
			return err
		}
		uid, _ := strconv.Atoi(nobody.Uid)
		gid, _ := strconv.Atoi(nobody.Gid)
		s.user = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		if err := os.Chown(s.dir, uid, gid); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(s.dir, "password"), []byte(Password), 0o644); err != nil {
		return err
	}
	init := s.command(initdb, "-D", "data", "--no-sync", "--no-locale", "-E", "UTF8", "-U", User, "-A", "scram-sha-256", "--pwfile", "password")
	if out, err := init.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}
	return s.Start()
}

// children lists the processes that the server has forked.
func (s *Server) children() (pids []int) {
	out, _ := exec.Command("pgrep", "-P", strconv.Itoa(s.cmd.Process.Pid)).Output() // orphans exit by themselves
	for field := range strings.FieldsSeq(string(out)) {
		if pid, err := strconv.Atoi(field); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

func (s *Server) execute(ctx context.Context, statement string) error {
	conn, err := pgx.Connect(ctx, postgresURL(s.Addr, "postgres"))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, statement)
	return err
}

func postgresURL(addr, database string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/%s?sslmode=disable", User, Password, addr, database)
}

// OwnPostgres starts a server for one test that changes its settings, and returns its URL and a
// connection to it. It assigns the test to the end-to-end suite.
func OwnPostgres(t testing.TB) (url string, admin *pgx.Conn) {
	suite.E2E(t, "postgres")
	s, err := startPostgres()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	url = postgresURL(s.Addr, "postgres")
	admin, err = pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { admin.Close(context.Background()) })
	return url, admin
}

// AddTablespace creates a tablespace on the server of OwnPostgres. disk is a
// directory from t.TempDir.
func AddTablespace(t testing.TB, admin *pgx.Conn, name, disk string) {
	var data string
	require.NoError(t, admin.QueryRow(t.Context(), "SHOW data_directory").Scan(&data))
	info, err := os.Stat(data)
	require.NoError(t, err)
	owner, dir := info.Sys().(*syscall.Stat_t), filepath.Join(disk, name)
	require.NoError(t, errors.Join(os.Chmod(filepath.Dir(disk), 0o755), os.Mkdir(dir, 0o700), os.Chown(dir, int(owner.Uid), int(owner.Gid))))
	_, err = admin.Exec(t.Context(), fmt.Sprintf("CREATE TABLESPACE %s LOCATION '%s'", name, dir))
	require.NoError(t, err)
}
