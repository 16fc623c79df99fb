package models

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

func TestPassNamesTheModulesThatItLeavesOut(t *testing.T) {
	before, err := readRevision(tankDir)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(tankDir)))
	after := func(file, text string) Outcome {
		writeFile(t, filepath.Join(dir, file), text)
		o := Outcome{Model: before.models[0], Verdict: tlc.Pass}
		o.noteStrayModules(before, dir)
		return o
	}
	require.Equal(t, Outcome{Model: before.models[0], Verdict: tlc.Pass}, after("Other.tla", "EXTENDS Integers"))

	o := after("Mine.tla", "EXTENDS Tank")
	require.Equal(t, tlc.Undecided, o.Verdict)
	require.Contains(t, o.Problem, "no model uses your module Mine")

	o = after("Mine.cfg", "")
	require.Equal(t, tlc.Pass, o.Verdict)
	require.Contains(t, o.Notes, "does not use your module Mine")
}

func TestRenamedCopyAddsOnlyWhatDiffers(t *testing.T) {
	edit, err := ReadEdit(tankDir, tankDir)
	require.NoError(t, err)
	edit.Modules = []string{"Copy", "Mine"}
	edit.after.addModule("Copy", strings.Replace(edit.before.modules["Tank"], "level + 1", "level + 2", 1))
	edit.after.addModule("Mine", "NeverFull == level < 2\n")
	copied := edit.copied()
	require.True(t, copied["Copy!NeverFull"])
	require.False(t, copied["Copy!Fill"])
	require.False(t, copied["Mine!NeverFull"])
}
