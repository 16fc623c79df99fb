package vectors

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"purgelab/internal/compressed"
	"purgelab/internal/textfile"
)

// Extension ends the name of a case's file. The files of version 2 are compressed, and add ".gz".
const Extension = ".itf.json"

// FileName returns the name of the file for the case with index i of a suite.
func FileName(suite string, i int) string { return fmt.Sprintf("%s-%03d%s", suite, i+1, Extension) }

// MaxFileBytes limits the text of a case, after decompression.
const MaxFileBytes = 32 << 20

// traceMeta has only strings, because the crate itf accepts no other values of unknown keys.
type traceMeta struct {
	Format      string `json:"format"`
	Source      string `json:"source"`
	Description string `json:"description"`
	Suite       string `json:"suite"`
	Version     string `json:"version"` // changes when the meaning of a step or a field does
	Quick       string `json:"quick,omitempty"`
}

// state is a step as ITF stores it. The fields that its version lacks are nil.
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
	Allowed     []View    `json:"allowed,omitzero"`
	Reply       *Reply    `json:"reply,omitzero"`
	Faults      *Int      `json:"faults,omitzero"`
	WriteFaults *Int      `json:"writeFaults,omitzero"` // optional
	Resend      []Op      `json:"resend,omitzero"`
	Retry       []Int     `json:"retry,omitzero"`
	Outcomes    []Outcome `json:"outcomes,omitzero"`
	Interrupted []Outcome `json:"interrupted,omitzero"`
}

// Write writes the case as an ITF trace, with one state per line. It refuses a case of version 1.
func (c *Case) Write(w io.Writer) error {
	if c.Version != currentVersion {
		return fmt.Errorf("vectors: version %d: only version %d is written", max(c.Version, 1), currentVersion)
	}
	head := traceMeta{Format: "ITF", Source: modules[c.Suite] + ".tla", Description: c.Description, Suite: c.Suite}
	head.Version, head.Quick = strconv.Itoa(c.Version), strconv.FormatBool(c.Quick)
	vars := `"reply","faults","resend","retry","outcomes","interrupted"`
	hasWriteFaults := slices.ContainsFunc(c.Steps, func(s Step) bool { return s.WriteFaults > 0 })
	if hasWriteFaults {
		vars += `,"writeFaults"`
	}
	meta, err := json.Marshal(head)
	if err != nil {
		return err
	}
	lines := make([][]byte, len(c.Steps))
	for i, step := range c.Steps {
		s := state{Action: step.Action}
		s.Meta.Index, s.Meta.Situation = i, step.Situation
		s.Picks.Ops.Tag, s.Picks.Ops.Value = "Some", orEmpty(step.Ops)
		s.Reply, s.Faults, s.Resend, s.Retry = &step.Reply, &step.Faults, orEmpty(step.Resend), orEmpty(step.Retry)
		s.Outcomes, s.Interrupted = orEmpty(step.Outcomes), orEmpty(step.Interrupted)
		if hasWriteFaults {
			s.WriteFaults = &step.WriteFaults
		}
		if lines[i], err = json.Marshal(s); err != nil {
			return err
		}
	}
	const layout = `{"#meta":%s,
"vars":["mbt::actionTaken","mbt::nondetPicks",%s],
"states":[
%s
]}
`
	_, err = fmt.Fprintf(w, layout, meta, vars, bytes.Join(lines, []byte(",\n")))
	return err
}

// orEmpty replaces nil, because ITF has no null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// WriteCompressed writes the case as Write does, compressed with gzip.
func (c *Case) WriteCompressed(w io.Writer) error { return writeCompressed(w, c.Write) }

func writeCompressed(w io.Writer, write func(io.Writer) error) error {
	compressor, err := gzip.NewWriterLevel(w, gzip.BestCompression)
	if err != nil {
		return err
	}
	return errors.Join(write(compressor), compressor.Close())
}

// ReadFile reads a case of either version from a file, which may be compressed. If wanted is not
// nil, it sees the case without its steps, and ReadFile returns that unless wanted reports true.
func ReadFile(name string, wanted func(*Case) bool) (*Case, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	c, err := Read(f, wanted)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

// Read is ReadFile for a stream.
func Read(file io.Reader, wanted func(*Case) bool) (*Case, error) {
	decompressed, err := compressed.NewReader(file)
	if err != nil {
		return nil, err
	}
	defer decompressed.Close()
	text := textfile.NewReader(decompressed)
	// Most cases of a suite are long, and a quick run needs only their first line.
	var head bytes.Buffer
	if c := leadingMeta(io.TeeReader(io.LimitReader(text, MaxFileBytes), &head)); c != nil && wanted != nil && !wanted(c) {
		return c, nil
	}
	data, err := readLimited(io.MultiReader(&head, text))
	if err != nil {
		return nil, err
	}
	return parse(data, wanted)
}

// leadingMeta returns a case without its steps, or nil unless the text begins with a valid #meta.
func leadingMeta(text io.Reader) *Case {
	d := json.NewDecoder(text)
	for _, want := range []json.Token{json.Delim('{'), "#meta"} {
		if token, _ := d.Token(); token != want {
			return nil
		}
	}
	var meta traceMeta
	if d.Decode(&meta) != nil {
		return nil
	}
	c, _ := meta.withoutSteps() // parse reports the error
	return c
}

var errTooLarge = fmt.Errorf("the case exceeds the limit of %d MiB", MaxFileBytes>>20)

func readLimited(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxFileBytes+1))
	if len(data) > MaxFileBytes {
		return nil, errTooLarge
	}
	return data, err
}

// Parse reads the text of a case's file, and checks that a replica can take its steps.
func Parse(data []byte) (*Case, error) { return parse(data, nil) }

func parse(data []byte, wanted func(*Case) bool) (*Case, error) {
	if len(data) > MaxFileBytes {
		return nil, errTooLarge
	}
	var trace struct {
		Meta   traceMeta         `json:"#meta"`
		States []json.RawMessage `json:"states"`
	}
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), &trace); err != nil {
		return nil, fmt.Errorf("not an ITF trace: %w", err)
	}
	c, err := trace.Meta.withoutSteps()
	if err != nil {
		return nil, err
	}
	if wanted != nil && !wanted(c) {
		return c, nil
	}
	for i, raw := range trace.States {
		step, err := parseStep(raw, c.Version)
		if err != nil {
			return nil, fmt.Errorf("step %d: %w", i, err)
		}
		c.Steps = append(c.Steps, step)
	}
	return c, c.Validate()
}

func (meta traceMeta) withoutSteps() (*Case, error) {
	if modules[meta.Suite] == "" {
		return nil, errors.New("not a test vector: #meta names no suite of 'purgelab vectors generate'")
	}
	c := &Case{Suite: meta.Suite, Description: meta.Description, Version: 1, Quick: meta.Quick == "true"}
	switch {
	case meta.Version == "2" && meta.Quick != "true" && meta.Quick != "false":
		return nil, errors.New(`#meta needs the field "quick", which is "true" or "false"`)
	case meta.Version == "2":
		c.Version = 2
	case meta.Version != "1":
		return nil, fmt.Errorf(`unsupported version %.40q: expected "1" or "2"`, meta.Version)
	}
	return c, nil
}

func parseStep(raw []byte, version int) (Step, error) {
	var s state
	if err := json.Unmarshal(raw, &s); err != nil {
		return Step{}, err
	}
	for _, f := range []struct {
		name    string
		missing bool
	}{
		{"mbt::nondetPicks.ops.value", s.Picks.Ops.Value == nil},
		{"allowed", version == 1 && s.Allowed == nil},
		{"reply", version > 1 && s.Reply == nil},
		{"faults", version > 1 && s.Faults == nil},
		{"resend", version > 1 && s.Resend == nil},
		{"retry", version > 1 && s.Retry == nil},
		{"outcomes", version > 1 && s.Outcomes == nil},
		{"interrupted", version > 1 && s.Interrupted == nil},
	} {
		if f.missing {
			return Step{}, fmt.Errorf("the field %q is missing", f.name)
		}
	}
	step := Step{Action: s.Action, Situation: s.Meta.Situation, Ops: s.Picks.Ops.Value, Allowed: s.Allowed}
	if version > 1 {
		step.Reply, step.Faults, step.Resend, step.Retry = *s.Reply, *s.Faults, s.Resend, s.Retry
		step.Outcomes, step.Interrupted = s.Outcomes, s.Interrupted
	}
	if version > 1 && s.WriteFaults != nil {
		step.WriteFaults = *s.WriteFaults
	}
	return step, nil
}
