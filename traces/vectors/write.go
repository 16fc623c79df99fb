package vectors

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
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
	out := suite.Summary()
	for i, c := range suite.Cases {
		var text bytes.Buffer
		if err := c.Write(&text); err != nil {
			return out, err
		}
		if err := out.WriteCase(dir, name, FileName(name, i), text.Bytes()); err != nil {
			return out, err
		}
	}
	return out, nil
}

// Summary describes the suite before any of its files is written.
func (s *Suite) Summary() Written {
	out := Written{Cases: len(s.Cases), Situations: s.Situations, Pairs: s.Pairs, Endings: s.Endings}
	for _, c := range s.Cases {
		if c.Quick {
			out.Quick++
		}
		out.Steps += len(c.Steps) - 1
		out.Longest = max(out.Longest, len(c.Steps)-1)
	}
	return out
}

// WriteCase compresses the text of one case of a suite into dir, and adds it to Files and Bytes. name is a result of FileName.
func (w *Written) WriteCase(dir, suite, name string, text []byte) error {
	const suffix = ".gz"
	var compressed bytes.Buffer
	if err := writeCompressed(&compressed, output.Bytes(text)); err != nil {
		return err
	}
	w.Files, w.Bytes = filepath.Join(dir, suite+"-*"+Extension+suffix), w.Bytes+int64(compressed.Len())
	return output.Write(filepath.Join(dir, name+suffix), caseKind, output.Bytes(compressed.Bytes()))
}
