// Package shipped holds the suites that the specification generates, so that a user needs neither Java nor TLC to get them.
//
// Each suite is a tar archive, compressed with zstd, that has the cases of the quick run first. index.json describes
// the suites, and identifies the sources from which they were generated. 'make vectors' writes these files again.
package shipped

import (
	"archive/tar"
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"

	"purgelab/traces/vectors"
)

//go:embed index.json *.tar.zst
var files embed.FS

const indexFile, archiveExtension = "index.json", ".tar.zst"

// entry is the part of indexFile for one suite.
type entry struct {
	// Spec is the fingerprint of the suite's modules, and Generator that of the Go code that has run them.
	Spec      string          `json:"spec"`
	Generator string          `json:"generator"`
	Summary   vectors.Written `json:"summary"`
}

var index = sync.OnceValue(func() (suites map[string]entry) {
	text, err := files.ReadFile(indexFile)
	if err == nil {
		err = json.Unmarshal(text, &suites)
	}
	if err != nil {
		panic(fmt.Sprint("shipped: ", err))
	}
	return suites
})

// IsOf reports whether a copy of the specification would generate the suite as it is shipped.
func IsOf(spec fs.FS, suite string) bool {
	fingerprint, err := vectors.Fingerprint(spec, suite)
	return err == nil && fingerprint == index()[suite].Spec
}

// Files returns the names of a suite's files, as vectors.FileName makes them.
func Files(suite string) []string {
	names := make([]string, index()[suite].Summary.Cases)
	for i := range names {
		names[i] = vectors.FileName(suite, i)
	}
	return names
}

// Each calls use with the text of each case of a suite, or only of each that belongs to the quick run. The text is valid
// until use returns.
func Each(suite string, onlyQuick bool, use func(file string, text io.Reader) error) error {
	compressed, err := files.Open(suite + archiveExtension)
	if err != nil {
		return fmt.Errorf("shipped: %w", err)
	}
	defer compressed.Close()
	decompressed, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return fmt.Errorf("shipped: %w", err)
	}
	defer decompressed.Close()
	summary, archive := index()[suite].Summary, tar.NewReader(decompressed)
	count := summary.Cases
	if onlyQuick {
		count = summary.Quick
	}
	for range count {
		header, err := archive.Next()
		if err != nil {
			return fmt.Errorf("shipped: %s: %w", suite, err)
		}
		if err := use(header.Name, archive); err != nil {
			return err
		}
	}
	return nil
}

// WriteSuite writes the same files as vectors.Generator.WriteSuite.
func WriteSuite(ctx context.Context, suite, dir string) (vectors.Written, error) {
	written := index()[suite].Summary
	err := Each(suite, false, func(file string, r io.Reader) error {
		text, err := io.ReadAll(r)
		err = cmp.Or(err, ctx.Err())
		if err != nil {
			return err
		}
		return written.WriteCase(dir, suite, file, text)
	})
	return written, err
}
