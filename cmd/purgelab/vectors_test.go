package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
)

func TestShippedSuitesNeedNoJava(t *testing.T) {
	suite.Integration(t)
	stored, err := os.ReadFile("../../traces/vectors/driver/testdata/cases/purge-009.itf.json.gz")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	t.Setenv("PATH", t.TempDir())
	t.Setenv("JAVA_HOME", "")
	run := func(want int, command string) string {
		var printed bytes.Buffer
		require.Equal(t, want, execute(t.Context(), strings.Fields(command), &printed, &printed), printed.String())
		return printed.String()
	}

	const oneCase = "vectors run --replica --defect marker-no-dirsync --fail-fast --case purge-009"
	builtIn := run(exitViolated, oneCase)
	require.Contains(t, run(exitUsage, "vectors run --replica --case purge-999"), "no such case in the built-in suites")
	require.Contains(t, run(exitPass, "vectors generate --suite purge"), "487 cases")
	require.Equal(t, builtIn, run(exitViolated, oneCase))
	require.Contains(t, run(exitUsage, "vectors run --replica --case delete-records-010"), "no such case in vectors")

	file := filepath.Join("vectors", "purge-001.itf.json.gz")
	require.NoError(t, os.WriteFile(file, stored, 0o644))
	require.Contains(t, run(exitUsage, "vectors generate --suite purge"), file+" has been edited")

	require.NoError(t, os.CopyFS("edited", spec.Files))
	require.NoError(t, os.WriteFile("edited/vectors/PurgeVectors.cfg", []byte("INIT Init\n"), 0o644))
	require.Contains(t, strings.ToLower(run(exitUndecided, "vectors generate --suite purge --spec edited")), "java")
}
