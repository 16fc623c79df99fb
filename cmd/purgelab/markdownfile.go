package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// These HTML comments mark where a command writes its generated table in a Markdown file. The table
// replaces the whole file if the file has no markers, and otherwise only the section between them:
//
//	<!-- begin: purgelab teeth --out notes.md -->
//	<!-- end -->
const (
	markTeeth    = "<!-- begin: purgelab teeth --out "
	markReasons  = "<!-- begin: purgelab teeth --reasons "
	markMinimize = "<!-- begin: purgelab minimize --defects "
	markEnd      = "<!-- end -->"
)

// prepareOutputFile creates the directory of the file that a flag names, if any, so that
// a bad path is reported before the work begins.
func prepareOutputFile(flag, name string) error {
	if name == "" {
		return nil
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return usageError("--%s %s: is a directory; name a file", flag, name)
	}
	return makeDir(flag, filepath.Dir(name))
}

// writeBetween rewrites a generated section of a Markdown file with the text that change returns. The
// section runs from the line that starts with begin to the line markEnd. If no line starts with
// begin, or the file does not exist, the whole file is written.
func writeBetween(name, begin string, change func(old string) string) error {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return &exitError{exitUsage, err}
	}
	lines := strings.Split(string(old), "\n")
	a := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, begin) })
	if a < 0 {
		return os.WriteFile(name, []byte(change(string(old))), 0o644)
	}
	z := slices.Index(lines[a:], markEnd)
	if z < 0 {
		return usageError("%s:%d: this section is not closed by %s", name, a+1, markEnd)
	}
	text := strings.TrimRight(change(strings.Join(lines[a:a+z], "\n")), "\n")
	text = strings.Join(lines[:a+1], "\n") + "\n\n" + text + "\n\n" + strings.Join(lines[a+z:], "\n")
	return os.WriteFile(name, []byte(text), 0o644)
}
