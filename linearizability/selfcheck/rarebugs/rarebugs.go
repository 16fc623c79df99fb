// Package rarebugs holds real bugs that the replica once had, and that the default sweep missed. They measure how soon a
// search finds a rare bug.
//
// Each is a patch in testdata that undoes the fix, so the replica has no hook for it. To get a program with some of them:
//
//	file, err := rarebugs.Overlay(dir, "lone-damage-not-named")
//	exec.Command("go", "build", "-overlay", file, "./cmd/purgelab")
//
// A patch also applies to the working tree, with git apply. If a change of the replica breaks one, make the same mistake in
// the new code, replace the diff below the description, and run TestEachBugFailsItsTest.
package rarebugs

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"purgelab/internal/overlay"
)

//go:embed testdata/*.patch
var patches embed.FS

// Names lists the bugs in alphabetical order.
func Names() (names []string) {
	files, _ := fs.Glob(patches, "testdata/*.patch") // fails only for a malformed pattern
	for _, file := range files {
		names = append(names, strings.TrimSuffix(path.Base(file), ".patch"))
	}
	return names
}

// Overlay writes copies of the replica's files with the named bugs into the empty directory dir, and returns the file to
// pass to -overlay. The current directory must lie in this module.
func Overlay(dir string, names ...string) (file string, err error) {
	var chosen [][]byte
	for _, name := range names {
		patch, err := patches.ReadFile("testdata/" + name + ".patch")
		if err != nil {
			return "", fmt.Errorf("rarebugs: unknown bug %q: must be one of %s", name, strings.Join(Names(), ", "))
		}
		chosen = append(chosen, patch)
	}
	return overlay.Write(dir, chosen...)
}
