package main

import (
	"os"
	"path/filepath"
	"strings"

	"purgelab/linearizability/run/guarantee"
)

// matrixOutput is where "purgelab matrix --out" writes. The zero value writes nothing.
type matrixOutput struct {
	page, data string
	plans      string // directory for the fault plans that the full matrix cites
	manual     string // current text of page if it is guarantee.Document, whose prose is kept
}

// prepareMatrixOutput checks the destination before the long computation starts. If page is the
// hand-written docs/guarantees.md, only its generated parts will be replaced. That file is
// recognized by its content, so it is protected whatever path leads to it.
func prepareMatrixOutput(page string) (matrixOutput, error) {
	if page == "" {
		return matrixOutput{}, nil
	}
	text, err := os.ReadFile(page)
	if err != nil && !os.IsNotExist(err) {
		return matrixOutput{}, usageError("--out: %w", err)
	}
	if guarantee.IsManual(string(text)) {
		data := filepath.Join(filepath.Dir(page), "..", filepath.FromSlash(guarantee.Data))
		if _, err := os.Stat(data); err != nil {
			return matrixOutput{}, usageError("--out %s: this is a copy of %s outside a checkout; choose another file", page, guarantee.Document)
		}
		return matrixOutput{page: page, data: data, manual: string(text)}, nil
	}
	stem := strings.TrimSuffix(page, filepath.Ext(page))
	out := matrixOutput{page: page, data: stem + ".json", plans: stem + "-plans"}
	if out.data == page {
		return matrixOutput{}, usageError("--out %s: must name the Markdown file; the JSON data is written beside it", page)
	}
	return out, makeDir("out", filepath.Dir(page))
}

// write writes the guarantee matrix as a Markdown page and as data. It writes nothing if the matrix
// contradicts one of the documented conclusions in guarantee.Answers.
func (o matrixOutput) write(m *guarantee.Matrix, command string) error {
	if o.page == "" {
		return nil
	}
	text, err := m.Markdown(command)
	if err != nil {
		return &exitError{exitViolated, err}
	}
	data, err := m.Encode()
	if err != nil {
		return err
	}
	if o.manual != "" {
		text, err = m.UpdateManual(o.manual)
	} else {
		text = strings.ReplaceAll(text, guarantee.Folder, filepath.ToSlash(o.plans))
		err = guarantee.WritePlans(o.plans)
	}
	if err != nil {
		return usageError("--out %s: %w", o.page, err)
	}
	if err := os.WriteFile(o.page, []byte(text), 0o644); err != nil {
		return err
	}
	return os.WriteFile(o.data, data, 0o644)
}
