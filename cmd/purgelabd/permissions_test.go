package main

import (
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
)

func TestFilesArePrivate(t *testing.T) {
	for _, engine := range append(fileEngines(), "segments") {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			root, addr := t.TempDir(), servertest.FreeAddr(t)
			args := []string{"-c", `umask 0 && exec "$@"`, "sh", os.Args[0], "--data", root + "/node/data", "--trace", root + "/trace", "--http", addr, "--kafka", "off"}
			if engine != "segments" {
				args = append(args, "--storage", engine+":"+root+"/db/log.db")
			}
			cmd := exec.CommandContext(t.Context(), "sh", args...)
			cmd.Env = append(os.Environ(), childVariable+"=1")
			require.NoError(t, cmd.Start())
			send := func(method, path, body string) bool {
				request, _ := http.NewRequest(method, "http://"+addr+"/v1/topics/t"+path, strings.NewReader(body))
				r, err := http.DefaultClient.Do(request)
				return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
			}
			require.Eventually(t, func() bool {
				send(http.MethodPut, "", "")
				return send(http.MethodPost, "/partitions/0/append", `{"payloads":["secret"]}`)
			}, servertest.Patience, 20*time.Millisecond)
			require.NoError(t, cmd.Process.Signal(syscall.SIGKILL)) // a clean stop would remove a database's write-ahead log
			require.Error(t, cmd.Wait())

			require.NoError(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
				if err == nil && path != root {
					require.Zero(t, info.Mode().Perm()&0o077, "%s has the mode %s", path, info.Mode())
				}
				return err
			}))
		})
	}
}
