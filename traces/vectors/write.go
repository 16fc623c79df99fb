package vectors

import (
	"compress/gzip"
	"context"
	"io"
	"os"
	"path/filepath"

	"purgelab/internal/output"
)

// Written describes a suite that WriteSuite wrote; see Suite.
type Written struct {
	Files      string      `json:"files"` // a pattern
	Cases      int         `json:"cases"`
	Steps      int         `json:"steps"`
	Longest    int         `json:"longest"` // the most steps in one case
	Situations []Situation `json:"situations"`
	Pairs      int         `json:"pairs"`
	Endings    int         `json:"endings"`
	Quick      int         `json:"quick"` // the cases of the quick run
	Bytes      int64       `json:"bytes"`
}

// caseKind recognizes a compressed case by the module from which TLC computed it.
var caseKind = output.Matching("a test vector", func(r io.Reader) bool {
	text, err := gzip.NewReader(r)
	return err == nil && output.Beginning("", `\{"#meta":\{"format":"ITF","source":"\w*Vectors\.tla"`).Matches(text)
})

// WriteSuite writes the named suite into dir, one compressed file per case.
func (g Generator) WriteSuite(ctx context.Context, name, dir string) (Written, error) {
	suite, err := g.Generate(ctx, name)
	if err != nil {
		return Written{}, err
	}
	const suffix = ".gz"
	out := Written{
		Files: filepath.Join(dir, name+"-*"+Extension+suffix), Cases: len(suite.Cases),
		Situations: suite.Situations, Pairs: suite.Pairs, Endings: suite.Endings,
	}
	for i, c := range suite.Cases {
		file := filepath.Join(dir, FileName(name, i)+suffix)
		if err := output.Write(file, caseKind, c.WriteCompressed); err != nil {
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
