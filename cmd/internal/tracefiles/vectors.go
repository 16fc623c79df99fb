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
	Quick      int                 `json:"quick"` // the cases of the quick run
	Bytes      int64               `json:"bytes"`
}

// WriteVectors writes the named suite into dir, one compressed file per case.
func WriteVectors(ctx context.Context, gen vectors.Generator, name, dir string) (WrittenVectors, error) {
	suite, err := gen.Generate(ctx, name)
	if err != nil {
		return WrittenVectors{}, err
	}
	const suffix = ".gz"
	out := WrittenVectors{
		Files: filepath.Join(dir, name+"-*"+vectors.Extension+suffix), Cases: len(suite.Cases),
		Situations: suite.Situations, Pairs: suite.Pairs, Endings: suite.Endings,
	}
	for i, c := range suite.Cases {
		file := filepath.Join(dir, vectors.FileName(name, i)+suffix)
		if err := atomicfile.Write(file, c.WriteCompressed); err != nil {
			return out, err
		}
		info, err := os.Stat(file)
		if err != nil {
			return out, err
		}
		out.Bytes += info.Size()
		if c.Quick {
			out.Quick++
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
	c, err := vectors.ReadFile(file, nil)
	if err != nil {
		return out, err
	}
	out.Behaviours, out.Actions = 1, len(c.Steps)-1
	if out.Difference, err = replay.Vector(c, replica.Variants{}, defects); err != nil {
		return out, fmt.Errorf("%s: %w", file, err)
	}
	return out, nil
}
