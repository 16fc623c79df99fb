// Package maven fetches a Java server with its dependencies into the user's cache
// directory, and builds the command line that runs it.
package maven

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/java"
	"purgelab/traces/tlc"
)

// Server is a Java program on Maven Central.
type Server struct {
	Name      string   // of its cache directory, with the version
	Artifacts []string // as group:artifact:version
	Versions  string   // a POM that pins the versions of their dependencies, or ""
	Heap      string   // the JVM's limit, such as 512m
}

// Command returns the java command up to the main class. The class path is the directory
// jars or, if that is empty, the cached artifacts.
func (s Server) Command(ctx context.Context, jars string, progress io.Writer) ([]string, error) {
	program, _, err := java.Find(ctx, s.Name)
	if err != nil {
		return nil, err
	}
	if jars == "" {
		if jars, err = s.fetch(ctx, progress); err != nil {
			return nil, err
		}
	}
	// The process is short-lived, so the JVM is tuned for a quick start.
	return []string{
		program, "-Xmx" + s.Heap, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-Djava.net.preferIPv4Stack=true", "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", filepath.Join(jars, "*"),
	}, nil
}

// Cached returns the cache directory of the jars, and whether they have been fetched.
func (s Server) Cached() (jars string, fetched bool, err error) {
	cache, err := tlc.CacheDir()
	if err != nil {
		return "", false, err
	}
	jars = filepath.Join(cache, s.Name)
	_, missing := os.Stat(jars)
	return jars, missing == nil, nil
}

// fetch returns the cache directory of the jars. A download is renamed into place, so
// concurrent probes never see part of one.
func (s Server) fetch(ctx context.Context, progress io.Writer) (string, error) {
	jars, fetched, err := s.Cached()
	if fetched || err != nil {
		return jars, err
	}
	cache := filepath.Dir(jars)
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(cache, "download-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	if err := os.WriteFile(filepath.Join(work, "pom.xml"), []byte(s.pom()), 0o644); err != nil {
		return "", err
	}
	fmt.Fprintf(progress, "fetching %s with Maven into %s\n", s.Name, jars)
	err = java.Maven(ctx, work, "--strict-checksums", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=jars")
	if err != nil {
		return "", fmt.Errorf("fetching %s: %s; or pass a directory of jars as --server-bin", s.Name, excerpt.Message(err.Error()))
	}
	if err := os.Rename(filepath.Join(work, "jars"), jars); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	return jars, nil
}

func (s Server) pom() string {
	coordinates := func(artifact string) string {
		part := strings.Split(artifact, ":")
		return fmt.Sprintf("<groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version>", part[0], part[1], part[2])
	}
	var b strings.Builder
	fmt.Fprintf(&b, "<project><modelVersion>4.0.0</modelVersion>%s\n", coordinates("purgelab:server:1"))
	if s.Versions != "" {
		fmt.Fprintf(&b, "<dependencyManagement><dependencies><dependency>%s<type>pom</type><scope>import</scope>", coordinates(s.Versions))
		b.WriteString("</dependency></dependencies></dependencyManagement>\n")
	}
	b.WriteString("<dependencies>\n")
	for _, artifact := range s.Artifacts {
		fmt.Fprintf(&b, "<dependency>%s</dependency>\n", coordinates(artifact))
	}
	b.WriteString("</dependencies></project>\n")
	return b.String()
}
