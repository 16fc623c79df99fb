// Package java finds a Java runtime and runs Maven.
package java

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

// Oldest is the oldest supported release of Java.
const Oldest = 25

// ErrNoMaven reports that Maven is not installed.
var ErrNoMaven = errors.New("there is no Maven (mvn): install it (Debian and Ubuntu: apt-get install maven; macOS: brew install maven)")

var (
	// release matches the output of java -version: "25.0.3", or "1.8.0" before Java 9.
	release = regexp.MustCompile(`version "(?:1\.)?(\d+)`)
	// colour matches the colour codes in Maven's output.
	colour = regexp.MustCompile("\x1b\\[[0-9;]*m")
)

// Find returns the path of a java program that works and is new enough, and the output of its
// -version. It looks in JAVA_HOME first, as Java programs do. Errors name user as what needs Java.
func Find(ctx context.Context, user string) (path string, version []byte, err error) {
	if path, err = locate(user); err != nil {
		return "", nil, err
	}
	version, err = exec.CommandContext(ctx, path, "-version").CombinedOutput()
	if ctx.Err() != nil {
		return "", nil, ctx.Err()
	}
	m := release.FindSubmatch(version)
	if err != nil || m == nil {
		return "", nil, fmt.Errorf("%s -version did not print a version (%v): %s", path, err, bytes.TrimSpace(version))
	}
	if have, err := strconv.Atoi(string(m[1])); err != nil || have < Oldest {
		return "", nil, fmt.Errorf("%s is Java %s, but %s needs %d or newer: install a newer runtime or set JAVA_HOME", path, m[1], user, Oldest)
	}
	return path, version, nil
}

func locate(user string) (string, error) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		path := filepath.Join(home, "bin", "java")
		if _, err := os.Stat(path); err != nil {
			return "", fmt.Errorf("JAVA_HOME is %s but %s does not exist: set JAVA_HOME to a Java runtime (%d or newer) or unset it", home, path, Oldest)
		}
		return path, nil
	}
	path, err := exec.LookPath("java")
	if err != nil {
		return "", fmt.Errorf("%s needs a Java runtime, %d or newer, and there is no java in PATH: install one "+
			"(Debian and Ubuntu: apt-get install openjdk-25-jre-headless; macOS: brew install openjdk@25) or set JAVA_HOME", user, Oldest)
	}
	return path, nil
}

// Maven runs mvn in dir, whose pom.xml it reads if there is one. The error is ErrNoMaven, or quotes
// Maven's output.
func Maven(ctx context.Context, dir string, args ...string) error {
	mvn, err := exec.LookPath("mvn")
	if err != nil {
		return ErrNoMaven
	}
	cmd := exec.CommandContext(ctx, mvn, append([]string{"-B", "-q"}, args...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("mvn: %w\n%s", err, bytes.TrimSpace(colour.ReplaceAll(out, nil)))
	}
	return nil
}
