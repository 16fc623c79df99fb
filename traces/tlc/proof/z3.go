package proof

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"purgelab/traces/tlc"
)

// The release of Z3 that is downloaded, from the package that its makers publish on PyPI.
const (
	z3Release = "5.5.0.0"
	z3Package = "z3-solver==" + z3Release
	z3File    = "z3-" + z3Release // in the tool directory
	z3InWheel = "z3_solver-" + z3Release + ".data/data/bin/z3"
)

// z3Sums holds the SHA-256 of the z3 program in each platform's Python wheel.
var z3Sums = map[string]string{
	"darwin/amd64": "925b53d178c6bcc9f6c91ab4a47d6295a991cba710b92328a9ce5aaab35e04cc",
	"darwin/arm64": "f14c495a26147f522d49e0ee82f875163b36599d39ebbaa8e6559f669f0e56b0",
	"linux/amd64":  "da6ff4e0768c4deb4fff02b9feb77d7f0a300fcef85dccb96dff896330e874fa",
	"linux/arm64":  "61a9fdcb995c7d0a8f63d9afed24bf60415362458c24a6ba19b9d4678aadb59a",
}

const z3Advice = "install Z3 (Debian and Ubuntu: apt-get install z3; macOS: brew install z3)"

// Z3 is a z3 program that has been located and is ready to run.
type Z3 struct {
	Path    string
	Version string // such as "5.5.0"
	Source  string // where the program came from, for messages
}

func (z Z3) String() string { return "Z3 " + z.Version + " (" + z.Source + ")" }

// FindZ3 returns the z3 on PATH, else the pinned release in the directory tools or in
// tlc.CacheDir. As a last resort pip downloads that release into tools, which is reported on
// log. The pinned release must have its checksum, or the error is a *tlc.ChecksumError. If Z3
// has to be installed by hand, the error is tlc.ErrMissing. Concurrent calls are safe.
func FindZ3(ctx context.Context, tools string, log io.Writer) (Z3, error) {
	if path, err := exec.LookPath("z3"); err == nil {
		return tryZ3(ctx, path, "PATH")
	}
	sum, ok := z3Sums[runtime.GOOS+"/"+runtime.GOARCH]
	if !ok {
		return Z3{}, fmt.Errorf("%w: there is no z3 in PATH, and no download for %s/%s: %s", tlc.ErrMissing, runtime.GOOS, runtime.GOARCH, z3Advice)
	}
	tools, err := filepath.Abs(tools)
	if err != nil {
		return Z3{}, err
	}
	dirs := []string{tools}
	if cache, err := tlc.CacheDir(); err == nil {
		dirs = append(dirs, cache)
	}
	for _, dir := range dirs {
		path := filepath.Join(dir, z3File)
		program, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = verify(path, program, sum)
		}
		if err != nil {
			return Z3{}, fmt.Errorf("%w (delete the file to download it again)", err)
		}
		return tryZ3(ctx, path, filepath.Base(dir)+"/"+z3File)
	}
	if err := downloadZ3(ctx, tools, sum, log); err != nil {
		return Z3{}, err
	}
	return tryZ3(ctx, filepath.Join(tools, z3File), "pip "+z3Package)
}

var z3Version = regexp.MustCompile(`^Z3 version (\S+)`)

func tryZ3(ctx context.Context, path, source string) (Z3, error) {
	out, err := exec.CommandContext(ctx, path, "--version").CombinedOutput()
	if ctx.Err() != nil {
		return Z3{}, ctx.Err()
	}
	m := z3Version.FindSubmatch(out)
	if err != nil || m == nil {
		return Z3{}, fmt.Errorf("%w: %s --version did not print a version of Z3 (%v): %s", tlc.ErrMissing, path, err, bytes.TrimSpace(out))
	}
	return Z3{Path: path, Version: string(m[1]), Source: source}, nil
}

func verify(name string, program []byte, want string) error {
	if sum := sha256.Sum256(program); hex.EncodeToString(sum[:]) != want {
		return &tlc.ChecksumError{File: name, Want: want, Have: hex.EncodeToString(sum[:])}
	}
	return nil
}

// downloadZ3 lets pip fetch the wheel, and takes the program from it. Nothing is installed, and
// no code of the package runs before its checksum is verified.
func downloadZ3(ctx context.Context, tools, sum string, log io.Writer) error {
	python, err := exec.LookPath("python3")
	if err != nil {
		return fmt.Errorf("%w: there is no z3 in PATH, and no python3 whose pip could download it: %s", tlc.ErrMissing, z3Advice)
	}
	if err := os.MkdirAll(tools, 0o777); err != nil {
		return err
	}
	into, err := os.MkdirTemp(tools, "download-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(into)
	fmt.Fprintf(log, "downloading Z3: pip download %s\n", z3Package)
	cmd := exec.CommandContext(ctx, python, "-m", "pip", "download", "--quiet", "--no-deps", "--only-binary", ":all:", z3Package)
	cmd.Dir = into // python -m imports from the working directory
	out, err := cmd.CombinedOutput()
	wheels, _ := fs.Glob(os.DirFS(into), "*.whl") // fails only for a malformed pattern
	if err != nil || len(wheels) != 1 {
		return fmt.Errorf("%w: pip could not download %s (%v): %s\n%s", tlc.ErrMissing, z3Package, err, bytes.TrimSpace(out), z3Advice)
	}
	program, err := unzip(filepath.Join(into, wheels[0]), z3InWheel)
	if err != nil {
		return fmt.Errorf("%s: %w", wheels[0], err)
	}
	if err := verify("z3 in "+wheels[0], program, sum); err != nil {
		return err
	}
	// Write and then rename, so that other processes never see a partly written file.
	if err := os.WriteFile(filepath.Join(into, z3File), program, 0o755); err != nil {
		return err
	}
	return os.Rename(filepath.Join(into, z3File), filepath.Join(tools, z3File))
}

// unzip returns the contents of a file in a zip archive, up to a size limit that is larger than the
// real z3 program.
func unzip(archive, name string) ([]byte, error) {
	z, err := zip.OpenReader(archive)
	if err != nil {
		return nil, err
	}
	defer z.Close()
	f, err := z.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 64<<20))
}

// Z3's answers to the SMT command (check-sat).
const (
	sat     = "sat"
	unsat   = "unsat"
	unknown = "unknown"
)

// solve runs a script with one (check-sat), and returns the answer and the lines after it.
func (z Z3) solve(ctx context.Context, script string, settings []string) (answer string, rest []string, err error) {
	cmd := exec.CommandContext(ctx, z.Path, append([]string{"-in", "-smt2", "-memory:2048"}, settings...)...)
	cmd.Stdin, cmd.WaitDelay = strings.NewReader(script), 5*time.Second
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return "", nil, context.Cause(ctx)
	}
	// Z3 skips a command that it rejects, so an answer after any other line is worthless.
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if answer = lines[0]; answer != sat && answer != unsat && answer != unknown {
		return "", nil, fmt.Errorf("no answer from Z3 (%v): %.200s", err, answer)
	}
	return answer, lines[1:], nil
}
