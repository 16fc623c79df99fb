package shipped

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/spec"
	"purgelab/traces/tlc"
	"purgelab/traces/vectors"
)

var update = flag.Bool("update", false, "generate the suites with TLC, and ship them")

const remedy = "run 'make vectors'"

var suites = []string{vectors.PurgeSuite, vectors.DeleteRecordsSuite}

func TestSuitesAreOfTheBuiltInSpecification(t *testing.T) {
	for _, name := range suites {
		require.True(t, IsOf(spec.Files, name), "the modules of the suite %s have changed; %s", name, remedy)
	}
}

// generatorFingerprint identifies the code of package vectors, and the archive that it has generated.
func generatorFingerprint(t *testing.T, name string) string {
	sources, err := filepath.Glob("../*.go")
	require.NoError(t, err)
	hash := sha256.New()
	for _, file := range append(sources, name+archiveExtension) {
		if !strings.HasSuffix(file, "_test.go") {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			hash.Write(text)
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:8])
}

// TestSuitesEqualTheGeneratedOnes needs TLC for a minute for each suite. Generation is deterministic, so only the nightly
// suite repeats it for unchanged sources.
func TestSuitesEqualTheGeneratedOnes(t *testing.T) {
	suite.Integration(t)
	entries := maps.Clone(index())
	for _, name := range suites {
		if IsOf(spec.Files, name) && entries[name].Generator == generatorFingerprint(t, name) && !suite.Exhaustive() {
			continue
		}
		tool, err := tlc.Find(t.Context(), suite.ToolPath(), os.Stderr)
		require.NoError(t, err)
		generated, err := vectors.Generator{Tool: tool, Spec: "../../../spec"}.Generate(t.Context(), name)
		require.NoError(t, err)
		if *update {
			entries[name] = ship(t, name, generated)
			continue
		}
		t.Logf("compared %s with TLC's cases; to spare later runs that, %s", name, remedy)
		require.Equal(t, generated.Summary(), entries[name].Summary, remedy)
		texts := map[string][]byte{}
		for i := range generated.Cases {
			texts[vectors.FileName(name, i)] = textOf(t, &generated.Cases[i])
		}
		require.NoError(t, Each(name, false, func(file string, r io.Reader) error {
			text, err := io.ReadAll(r)
			require.True(t, bytes.Equal(texts[file], text), "%s differs; %s", file, remedy)
			delete(texts, file)
			return err
		}))
		require.Zero(t, len(texts), remedy)
	}
	if *update {
		text, err := json.MarshalIndent(entries, "", " ")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(indexFile, append(text, '\n'), 0o644))
	}
}

func textOf(t *testing.T, c *vectors.Case) []byte {
	var text bytes.Buffer
	require.NoError(t, c.Write(&text))
	return text.Bytes()
}

// ship writes the archive of a suite, and returns its entry.
func ship(t *testing.T, name string, generated *vectors.Suite) entry {
	var compressed bytes.Buffer
	compressor, err := zstd.NewWriter(&compressed, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	archive := tar.NewWriter(compressor)
	for _, quick := range []bool{true, false} {
		for i := range generated.Cases {
			if c := &generated.Cases[i]; c.Quick == quick {
				text := textOf(t, c)
				require.NoError(t, archive.WriteHeader(&tar.Header{Name: vectors.FileName(name, i), Mode: 0o644, Size: int64(len(text))}))
				_, err := archive.Write(text)
				require.NoError(t, err)
			}
		}
	}
	require.NoError(t, archive.Close())
	require.NoError(t, compressor.Close())
	require.Less(t, compressed.Len(), 3<<20, "a suite must stay small enough to commit")
	require.NoError(t, os.WriteFile(name+archiveExtension, compressed.Bytes(), 0o644))
	fingerprint, err := vectors.Fingerprint(spec.Files, name)
	require.NoError(t, err)
	return entry{fingerprint, generatorFingerprint(t, name), generated.Summary()}
}

func TestQuickCasesComeFirst(t *testing.T) {
	for _, name := range suites {
		count := 0
		require.NoError(t, Each(name, true, func(file string, r io.Reader) error {
			require.Contains(t, Files(name), file)
			c, err := vectors.Read(r, func(*vectors.Case) bool { return false })
			require.NoError(t, err)
			require.True(t, c.Quick, file)
			count++
			return nil
		}))
		require.Greater(t, count, 100)
	}
}
