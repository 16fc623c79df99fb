package vectors

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// Extension ends the name of a case's file.
const Extension = ".itf.json"

// FileName returns the name of the file for the case with index i of a suite.
func FileName(suite string, i int) string { return fmt.Sprintf("%s-%03d%s", suite, i+1, Extension) }

// version changes when the meaning of a step or a field does.
const version = "1"

// Int is an integer, which ITF writes as {"#bigint": "7"}.
type Int int

// MarshalJSON implements json.Marshaler.
func (n Int) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"#bigint":"%d"}`, n), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (n *Int) UnmarshalJSON(data []byte) error {
	var big struct {
		Digits string `json:"#bigint"`
	}
	if json.Unmarshal(data, &big) == nil {
		if i, err := strconv.ParseInt(big.Digits, 10, 32); err == nil {
			*n = Int(i)
			return nil
		}
	}
	return fmt.Errorf(`expected a 32-bit integer such as {"#bigint": "7"}, found %.40q`, data)
}

// traceMeta has only strings, because the crate itf accepts no other values of unknown keys.
type traceMeta struct {
	Format      string `json:"format"`
	Source      string `json:"source"`
	Description string `json:"description"`
	Suite       string `json:"suite"`
	Version     string `json:"version"`
}

type state struct {
	Meta struct {
		Index     int    `json:"index"`
		Situation string `json:"situation"`
	} `json:"#meta"`
	Action Action `json:"mbt::actionTaken"`
	// Quint wraps each pick in an option. itf-py reads neither None nor Some of an integer, so the
	// only pick is a list, which may be empty.
	Picks struct {
		Ops struct {
			Tag   string `json:"tag"`
			Value []Op   `json:"value"`
		} `json:"ops"`
	} `json:"mbt::nondetPicks"`
	Allowed []View `json:"allowed"`
}

// Write writes the case as an ITF trace, with one state per line.
func (c *Case) Write(w io.Writer) error {
	meta, err := json.Marshal(traceMeta{"ITF", modules[c.Suite] + ".tla", c.Description, c.Suite, version})
	if err != nil {
		return err
	}
	lines := make([][]byte, len(c.Steps))
	for i, step := range c.Steps {
		s := state{Action: step.Action, Allowed: step.Allowed}
		s.Meta.Index, s.Meta.Situation = i, step.Situation
		s.Picks.Ops.Tag, s.Picks.Ops.Value = "Some", step.Ops
		if lines[i], err = json.Marshal(s); err != nil {
			return err
		}
	}
	const layout = `{"#meta":%s,
"vars":["mbt::actionTaken","mbt::nondetPicks","allowed"],
"states":[
%s
]}
`
	_, err = fmt.Fprintf(w, layout, meta, bytes.Join(lines, []byte(",\n")))
	return err
}

// Parse reads the text of a case's file, and checks that a replica can take its steps.
func Parse(data []byte) (*Case, error) {
	var trace struct {
		Meta   traceMeta         `json:"#meta"`
		States []json.RawMessage `json:"states"`
	}
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), &trace); err != nil {
		return nil, fmt.Errorf("not an ITF trace: %w", err)
	}
	if modules[trace.Meta.Suite] == "" {
		return nil, errors.New("not a test vector: #meta names no suite of 'purgelab trace behaviours --vectors'")
	}
	if trace.Meta.Version != version {
		return nil, fmt.Errorf("unsupported version %.40q: expected %q", trace.Meta.Version, version)
	}
	c := &Case{Suite: trace.Meta.Suite, Description: trace.Meta.Description}
	for i, raw := range trace.States {
		var s state
		if err := json.Unmarshal(raw, &s); err != nil {
			return nil, fmt.Errorf("step %d: %w", i, err)
		}
		c.Steps = append(c.Steps, Step{s.Action, s.Meta.Situation, s.Picks.Ops.Value, s.Allowed})
	}
	return c, c.Validate()
}
