// Package overlay applies patches to copies of this module's files, for the flag -overlay of go build and go test. The
// self-checks use it to build a program with a planted bug, while the working tree stays as it is. It needs git.
package overlay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Write applies the patches in order, and returns the file to pass to -overlay. dir is an empty temporary directory with
// an absolute path. A patch is the output of git diff for existing files, and may begin with a description. Its hunks
// may have moved, but their context must match.
func Write(dir string, patches ...[]byte) (file string, err error) {
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("overlay: find the module: %w", err)
	}
	root := filepath.Dir(strings.TrimSpace(string(module)))
	copies := map[string]string{}
	for _, patch := range patches {
		changed, err := gitApply(dir, patch, "--numstat")
		if err != nil {
			return "", err
		}
		for line := range strings.Lines(changed) {
			name := strings.TrimSpace(line[strings.LastIndexByte(line, '\t'):])
			original, copied := filepath.Join(root, name), filepath.Join(dir, name)
			if copies[original] != "" {
				continue
			}
			copies[original] = copied
			if err := copyFile(original, copied); err != nil {
				return "", fmt.Errorf("overlay: %w", err)
			}
		}
		if _, err := gitApply(dir, patch); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{copies})
	if err != nil {
		return "", err
	}
	file = filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, text, 0o644)
}

func gitApply(dir string, patch []byte, flags ...string) (string, error) {
	var out, problem bytes.Buffer
	cmd := exec.Command("git", append([]string{"apply"}, flags...)...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = dir, bytes.NewReader(patch), &out, &problem
	// If dir lay in a repository, git would resolve the paths from that one's root, and silently skip them.
	cmd.Env = append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("overlay: git apply: %w: %s", err, bytes.TrimSpace(problem.Bytes()))
	}
	return out.String(), nil
}

func copyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o644)
}
