package tracefiles

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/linearizability/run"
)

// generatedKind recognizes the trace of a simulated run, which can be generated again, by its replay command.
var generatedKind = output.Beginning("the trace of a simulated run", `\{"format":"purgelab-trace",.*"replay":"purgelab run `)

// Generated is a run whose trace Generate wrote.
type Generated struct {
	*run.Result
	File string
	// Replaced is set if the file existed and had other contents.
	Replaced bool
}

// Generate executes one run and writes its trace into dir.
func Generate(ctx context.Context, s run.Settings, dir string) (*Generated, error) {
	r, err := run.Run(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("seed %d: %w", s.Seed, err)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	file := filepath.Join(dir, fmt.Sprintf("trace-%d.ndjson", s.Seed))
	before := checksum(file)
	if err := output.Write(file, generatedKind, r.WriteTrace); err != nil {
		return nil, err
	}
	return &Generated{Result: r, File: file, Replaced: before != nil && !bytes.Equal(before, checksum(file))}, nil
}

// checksum returns the hash of a file, or nil if it is not a regular file that can be read.
func checksum(file string) []byte {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return nil
	}
	return h.Sum(nil)
}
