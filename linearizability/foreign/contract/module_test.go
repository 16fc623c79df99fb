package contract

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// The example works in a separate module with the go.mod lines of docs/brokers.md.
func TestExampleInAnotherModule(t *testing.T) {
	suite.Integration(t)
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	gomod := regexp.MustCompile("(?s)```gomod\n(.*?)```").FindStringSubmatch(read(filepath.Join(root, "docs/brokers.md")))
	require.NotNil(t, gomod, "docs/brokers.md has no gomod block")

	dir, version := t.TempDir(), regexp.MustCompile(`(?m)^go .*\n`).FindString(read(filepath.Join(root, "go.mod")))
	for name, text := range map[string]string{
		"go.mod":          "module example.com/broker\n" + version + strings.Replace(gomod[1], "../purgelab", `"`+root+`"`, 1),
		"go.sum":          read(filepath.Join(root, "go.sum")),
		"example_test.go": read("example_test.go"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	// -mod=mod adds the indirect requirements, as go mod tidy would.
	cmd := exec.CommandContext(t.Context(), "go", "test", "-mod=mod", "-vet=off", "-v", ".")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: ExampleCheck")
}

func TestCheck(t *testing.T) {
	const gap = "process,call,return,f,payloads,position\np,1,2,append,a,0\np,3,4,append,b,5\n"
	for _, c := range []struct {
		history string
		allow   []string
		want    verdict.Verdict
	}{{gap, nil, verdict.Fail}, {gap, []string{"holes"}, verdict.Pass}, {"", nil, verdict.Undecided}} {
		report, err := Check(t.Context(), strings.NewReader(c.history), "kafka", c.allow...)
		require.NoError(t, err)
		require.Equal(t, c.want, report.Total.Verdict, "%+v", c)
	}
	_, err := Check(t.Context(), strings.NewReader(gap), "kafak")
	require.ErrorContains(t, err, `semantics "kafak"`)
	_, err = Check(t.Context(), strings.NewReader(gap), "nats", "holes")
	require.ErrorContains(t, err, `nats has no allowance "holes"`)
	_, err = Check(t.Context(), strings.NewReader(gap+"p,,6,append,c,6\n"), "kafka")
	require.ErrorContains(t, err, "history:4:")
}
