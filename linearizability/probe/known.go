package probe

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/linearizability/internal/textfile"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/broker"
)

// knownScript is a script whose failure the user expects.
type knownScript struct {
	*script.Script
	file string
	// class is that of the expected violation, or empty if the file does not name it.
	class string
}

// classComment matches the first line that writeScript writes.
var classComment = regexp.MustCompile(`\A# ([a-z -]+?) on `)

// undecidedComment is the first line of an undecided script, which describes no failure.
const undecidedComment = "# undecided\n"

// loadKnown reads the scripts in the given files and directories.
func loadKnown(paths []string) (known []knownScript, err error) {
	for _, path := range paths {
		files, err := scriptFiles(path)
		if err != nil {
			return nil, fmt.Errorf("--known: %w", err)
		}
		for _, file := range files {
			text, err := textfile.ReadFile(file, maxScriptMiB)
			if err != nil {
				return nil, fmt.Errorf("--known: %w", err)
			}
			if bytes.HasPrefix(text, []byte(undecidedComment)) {
				continue
			}
			k := knownScript{file: file}
			if k.Script, err = script.Parse(file, string(text)); err != nil {
				return nil, fmt.Errorf("--known: %w", err)
			}
			if match := classComment.FindSubmatch(text); match != nil && (&broker.Violation{Class: broker.Class(match[1])}).Promise() != "" {
				k.class = string(match[1])
			}
			known = append(known, k)
		}
	}
	return known, nil
}

// scriptFiles returns path itself if it is a file, and otherwise the files below it whose names end in .txt.
func scriptFiles(path string) (files []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, err
	}
	err = fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(name, ".txt") {
			files = append(files, filepath.Join(path, name))
		}
		return err
	})
	return files, err
}

// knownAs returns the files of the known scripts that describe a failure. Such a script has
// the same kinds of step and the same names of settings. It may differ in its values, appends, reads
// and pauses. A script for one node also describes the failure of a cluster.
func knownAs(known []knownScript, r *Reproduction) (files []string) {
	settings := func(s *script.Script) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Settings)), func(name string) bool { return name == target.PayloadBytes.Name })
	}
	for _, k := range known {
		if (k.Target == "" || k.Target == r.script.Target) && (k.Nodes == 1 || r.Nodes > 1) && (k.class == "" || harm(k.class) == harm(r.Class)) &&
			slices.Equal(k.Kinds(), r.script.Kinds()) && slices.Equal(settings(k.Script), settings(r.script)) {
			files = append(files, k.file)
		}
	}
	return files
}

// within reports whether a file lies in the directory of one of the probes of the sweep in out.
func within(out, file string) bool {
	dir := filepath.Dir(file)
	a, errA := os.Stat(out)
	b, errB := os.Stat(filepath.Join(dir, ".."))
	return errA == nil && errB == nil && os.SameFile(a, b) && probeDirName.MatchString(filepath.Base(dir))
}
