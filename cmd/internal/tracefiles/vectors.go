package tracefiles

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/cmd/internal/atomicfile"
	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/traces/replay"
	"purgelab/traces/tlc"
	"purgelab/traces/vectors"
)

// WrittenVectors describes a suite of test vectors that WriteVectors wrote; see vectors.Suite.
type WrittenVectors struct {
	Files      string              `json:"files"` // a pattern
	Cases      int                 `json:"cases"`
	Steps      int                 `json:"steps"`
	Longest    int                 `json:"longest"` // the most steps in one case
	Situations []vectors.Situation `json:"situations"`
	Pairs      int                 `json:"pairs"`
	Endings    int                 `json:"endings"`
}

// WriteVectors writes the named suite into dir, one file per case.
func WriteVectors(ctx context.Context, tool tlc.Tool, spec, name, dir string) (WrittenVectors, error) {
	suite, err := vectors.Generate(ctx, tool, spec, name)
	if err != nil {
		return WrittenVectors{}, err
	}
	out := WrittenVectors{
		Files: filepath.Join(dir, name+"-*"+vectors.Extension), Cases: len(suite.Cases),
		Situations: suite.Situations, Pairs: suite.Pairs, Endings: suite.Endings,
	}
	for i, c := range suite.Cases {
		file := filepath.Join(dir, vectors.FileName(name, i))
		if err := atomicfile.Write(file, c.Write); err != nil {
			return out, err
		}
		out.Steps += len(c.Steps) - 1
		out.Longest = max(out.Longest, len(c.Steps)-1)
	}
	return out, nil
}

// replayVector runs the test vector in a file on the implementation.
func replayVector(ctx context.Context, file string, defects defect.Set) (Replayed, error) {
	out := Replayed{File: file}
	if err := ctx.Err(); err != nil {
		return out, err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return out, err
	}
	c, err := vectors.Parse(data)
	if err != nil {
		return out, fmt.Errorf("%s: %w", file, err)
	}
	out.Behaviours, out.Actions = 1, len(c.Steps)-1
	out.Difference, err = replay.Vector(c, replica.Variants{}, defects)
	return out, err
}
