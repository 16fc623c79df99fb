package tlc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"purgelab/internal/excerpt"
)

// A short run of TLC spends most of its time loading classes. Java can load them faster from a
// class data sharing archive, which this file writes once into the tool directory, from a run of a
// small model. If Java cannot use the archive, it silently loads TLC's jar instead.

// archiveLimit bounds the TLC run that writes Java's class data sharing archive.
const archiveLimit = time.Minute

// archiveModel is a small TLA+ module that makes TLC load the Java classes that most models need,
// including those for temporal properties.
const archiveModel = `---- MODULE Archive ----
EXTENDS Integers, Sequences, FiniteSets, TLC
CONSTANTS a, b
VARIABLES log, front
Init == log = <<>> /\ front = [r \in {a, b} |-> 0]
Add(n) == Len(log) < 2 /\ log' = Append(log, [n |-> n, of |-> {a}]) /\ UNCHANGED front
Pass(r) == front[r] < Len(log) /\ front' = [front EXCEPT ![r] = @ + 1] /\ UNCHANGED log
Next == (\E n \in 1 .. 2 : Add(n)) \/ (\E r \in {a, b} : Pass(r))
Spec == Init /\ [][Next]_<<log, front>> /\ WF_log(Add(1))
Bounded == \A r \in DOMAIN front : front[r] <= Len(log) /\ Cardinality(DOMAIN log) <= 2
Grows == [][Len(log') >= Len(log)]_log
Fills == <>(Len(log) = 2)
====
`

const archiveConfig = `SPECIFICATION Spec
CONSTANTS
    a = a
    b = b
INVARIANT Bounded
PROPERTIES
    Grows
    Fills
CHECK_DEADLOCK FALSE
`

// archive returns the path of Java's class data sharing archive for TLC, which speeds up TLC's start.
// It writes the archive if necessary. If this Java cannot write one, archive returns "" and leaves an
// empty file, so that later calls do not try again.
func archive(ctx context.Context, tool Tool, version []byte, tools string, log io.Writer) string {
	jar, err := os.Stat(tool.path())
	if err != nil {
		return ""
	}
	launcher, err := os.Stat(tool.launcher)
	if err != nil {
		return ""
	}
	// An archive is valid only for the jars and the Java build that wrote it.
	of := sha256.Sum256(fmt.Appendln(nil, tool.Java, version, tool.classPath(), jar.Size(), jar.ModTime().UnixNano(), launcher.ModTime().UnixNano()))
	path := filepath.Join(tools, "tlc-"+hex.EncodeToString(of[:6])+".jsa")
	if have, err := os.Stat(path); err == nil {
		if have.Size() == 0 {
			return ""
		}
		return path
	}
	if err := os.MkdirAll(tools, 0o777); err != nil {
		return ""
	}
	into, err := os.MkdirTemp(tools, "archive-")
	if err != nil {
		return ""
	}
	defer os.RemoveAll(into)
	fmt.Fprintln(log, "building a Java class archive to speed up TLC (first use only)")
	made := filepath.Join(into, "made.jsa")
	err = writeArchive(ctx, tool, into, made)
	if ctx.Err() != nil {
		return "" // a later call tries again
	}
	if err != nil {
		_ = os.WriteFile(made, nil, 0o666)
	}
	if os.Rename(made, path) != nil || err != nil {
		return ""
	}
	return path
}

// path returns the path of TLC's jar without symbolic links, because Java compares it with the path
// recorded in its class data sharing archive.
func (t Tool) path() string {
	if path, err := filepath.EvalSymlinks(t.Jar); err == nil {
		return path
	}
	return t.Jar
}

// writeArchive creates Java's class data sharing archive, which speeds up TLC's start. It runs TLC
// on archiveModel in dir, and has Java write the loaded classes to the file that "made" names.
func writeArchive(ctx context.Context, tool Tool, dir, made string) error {
	for name, text := range map[string]string{"Archive.tla": archiveModel, "Archive.cfg": archiveConfig} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, archiveLimit)
	defer cancel()
	o := Options{Module: "Archive.tla", Config: "Archive.cfg", Short: true, Heap: "512m"}
	cmd, err := javaCommand(ctx, tool.Java, dir, append([]string{"-XX:ArchiveClassesAtExit=" + made}, tool.command(o, dir)...)...)
	if err != nil {
		return err
	}
	cmd.Dir, cmd.WaitDelay = dir, 5*time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		return err
	}
	if !bytes.Contains(out, []byte("No error has been found")) {
		return fmt.Errorf("tlc: %s", excerpt.Head(string(out), 200))
	}
	_, err = os.Stat(made)
	return err
}
