package guarantee

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
)

// Document is the page of the manual that lists the expected violations.
const Document = "docs/guarantees.md"

// Data is the path of the file with the precomputed guarantee matrix that the program embeds,
// relative to the root of a checkout.
const Data = "linearizability/run/guarantee/guarantees.json"

//go:embed guarantees.json
var data []byte

// dataFile is the format of guarantees.json. Each block (the results of one configuration under one
// fault class) refers to its TLC models by index, because many blocks share a model.
type dataFile struct {
	Runs   int         `json:"runs"`
	Models []*Model    `json:"models"`
	Blocks []dataBlock `json:"blocks"`
}

type dataBlock struct {
	*Block
	Models []int `json:"models,omitempty"`
}

// Encode returns the matrix as the contents of guarantees.json. Each line holds either the result
// of one TLC model, or the results of one configuration under one fault class.
func (m *Matrix) Encode() ([]byte, error) {
	place := map[string]int{}
	var models, blocks [][]byte
	for _, b := range m.Blocks {
		line := dataBlock{Block: b}
		for _, x := range b.Models {
			text, err := json.Marshal(x)
			if err != nil {
				return nil, err
			}
			n, ok := place[string(text)]
			if !ok {
				n = len(models)
				place[string(text)] = n
				models = append(models, text)
			}
			line.Models = append(line.Models, n)
		}
		text, err := json.Marshal(line)
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, text)
	}
	comma := []byte(",\n")
	return fmt.Appendf(nil, "{\"runs\": %d, \"models\": [\n%s\n], \"blocks\": [\n%s\n]}\n", m.Runs, bytes.Join(models, comma), bytes.Join(blocks, comma)), nil
}

// Decode reads what Encode wrote.
func Decode(text []byte) (*Matrix, error) {
	var f dataFile
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, fmt.Errorf("matrix: %w", err)
	}
	m := &Matrix{Runs: f.Runs}
	for i, b := range f.Blocks {
		for _, n := range b.Models {
			if n < 0 || n >= len(f.Models) {
				return nil, fmt.Errorf("matrix: block %d refers to model %d, but there are only %d", i, n, len(f.Models))
			}
			b.Block.Models = append(b.Block.Models, f.Models[n])
		}
		m.Blocks = append(m.Blocks, b.Block)
	}
	return m, nil
}
