// Package source finds the scripts that a user names: files, directories and the track record.
package source

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"purgelab/docs/bugs"
	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/internal/textfile"
	"purgelab/linearizability/probe/internal/script"
)

// TrackRecord names all scripts that are part of this program, where a directory of scripts is expected.
const TrackRecord = "track-record"

// Extension ends the name of a script in a directory.
const Extension = ".txt"

const maxScriptMiB = 4

// Script is a script that has been read from a file or from the track record.
type Script struct {
	*script.Script
	Text string
	// File is the script's path, or its name in the track record. Find accepts either.
	File string
	// Name is the path below the directory that held the script, or else the file's name. It has no extension.
	Name string
	// BuiltIn is set for a script of the track record.
	BuiltIn bool
}

// Find reads the scripts that a user names: a file, the files below a directory whose names end
// in .txt, a script of the track record, or TrackRecord. A path that exists takes precedence over a name.
// The result several is set for a directory and for TrackRecord.
func Find(name string) (sources []Script, several bool, err error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		sources, err = findInTrackRecord(name, err)
		return sources, name == TrackRecord, err
	case err != nil:
		return nil, false, err
	case !info.IsDir():
		s, err := readScript(name, filepath.Base(name))
		return []Script{s}, false, err
	}
	files, err := scriptFiles(os.DirFS(name))
	if err != nil {
		return nil, true, fmt.Errorf("%s: %w", name, err)
	}
	for _, file := range files {
		s, err := readScript(filepath.Join(name, file), file)
		if err != nil {
			return nil, true, err
		}
		sources = append(sources, s)
	}
	return sources, true, nil
}

func readScript(file, name string) (Script, error) {
	text, err := textfile.ReadFile(file, maxScriptMiB)
	if err != nil {
		return Script{}, err
	}
	return parseScript(file, name, text)
}

func parseScript(file, name string, text []byte) (Script, error) {
	s, err := script.Parse(file, string(text))
	return Script{Script: s, Text: string(text), File: file, Name: strings.TrimSuffix(name, Extension)}, err
}

// findInTrackRecord returns the embedded scripts that a name selects. The argument missing is the error
// of looking for a file of that name.
func findInTrackRecord(name string, missing error) (sources []Script, err error) {
	files, err := scriptFiles(bugs.Files)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, file := range files {
		own := strings.TrimSuffix(file, Extension)
		if names = append(names, own); name != TrackRecord && name != own {
			continue
		}
		text, err := bugs.Files.ReadFile(file)
		if err != nil {
			return nil, err
		}
		s, err := parseScript(own, file, text)
		if err != nil {
			return nil, err
		}
		s.BuiltIn = true
		sources = append(sources, s)
	}
	switch {
	case len(sources) > 0:
		return sources, nil
	case path.Dir(name) != "." && path.Ext(name) != "":
		return nil, missing // a path was meant
	}
	return nil, fmt.Errorf("%w, and the track record has no script of that name%s; docs/bugs/README.md lists its scripts",
		missing, spelling.Hint(name, append(names, TrackRecord)))
}

// scriptFiles lists the files of a tree whose names end in .txt.
func scriptFiles(tree fs.FS) (files []string, err error) {
	err = fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(name, Extension) {
			files = append(files, name)
		}
		return err
	})
	return files, err
}

// CheckTarget returns an error if the script is for another target.
func (s *Script) CheckTarget(name string) error {
	if s.Target == "" || s.Target == name {
		return nil
	}
	err := fmt.Errorf("%s is a script for the target %q; replay it with 'purgelab probe %s'", s.File, s.Target, excerpt.Name(s.Target))
	if s.BuiltIn {
		return err
	}
	return fmt.Errorf("%w, or remove its line \"target\" to replay it on %s", err, name)
}
