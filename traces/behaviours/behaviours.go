// Package behaviours generates behaviours of the specification for package replay: random
// ones, counterexamples, and sets that cover every transition of a bounded model.
//
// They come from the modules SIM*.tla, which resolve the specification's nondeterminism in the
// same way as the implementation.
//
// docs/traces.md#behaviour-files describes the files. Each behaviour begins with a [Header], and has one [Act] for each action.
//
// A sampled behaviour draws its steps with the weights of spec/simulation/MCReplayWeights.tla, so that
// most behaviours purge a message and append afterwards. The group models with transfers, membership
// changes or reset-record favour their own rare events instead.
package behaviours

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
	"purgelab/internal/strictjson"
)

// Format identifies a file of behaviours, the step sequences that TLC generates for replay on the Go
// replicas. It is the value of "format" in the JSON header line of each behaviour.
const Format = "purgelab-behaviour"

// Version is the version of the file format for behaviours, the step sequences that TLC generates
// for replay. Version 1 had no action count, so a truncated file looked like a shorter behaviour.
const Version = 2

// Behaviour is a sequence of actions, starting with Init, and the state after each. In a
// file it is a header line and one line per action. Such a line has the schema of a trace
// event, plus the action's parameters and the variables that it changed.
type Behaviour struct {
	Header
	Acts []Act
	Line int // line of the header in the behaviour's file

	actLines []int // line of each act; nil unless read from a file
}

// LineOf returns the line number of action i in the behaviour's file. For a behaviour that was not
// read from a file, it assumes that the actions directly follow the header.
func (b *Behaviour) LineOf(i int) int {
	if i < len(b.actLines) {
		return b.actLines[i]
	}
	return b.Line + 1 + i
}

// Header is the JSON line that begins each behaviour in a file. A behaviour is a sequence of
// specification steps that TLC generated for replay on the Go replicas.
type Header struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Design  string `json:"design"`
	// Replicas is the size of the group, or 0 for a model of a single replica.
	Replicas int    `json:"replicas,omitempty"`
	Model    string `json:"model"`
	// Number counts the behaviours of a file from 1. Seed is the seed of TLC's simulation.
	Number int   `json:"number"`
	Seed   int64 `json:"seed,omitempty"`
	// Actions is the number of actions after Init.
	Actions int `json:"actions"`
}

// Act is one step of a TLA+ behaviour: an action, its parameters and the resulting state. Its field
// Time is the step's index. It numbers ops as the specification does, without counting the Go
// replica's first op, which creates the partition.
type Act struct {
	observe.Event
	// With holds the action's parameters, keyed by their names in the TLA+ variable "last".
	With map[string]any `json:"with,omitempty"`
	// State holds all variables after the step; a file stores only the changed ones.
	// Records and functions are objects. Sequences and sorted sets are arrays.
	State map[string]any `json:"state,omitempty"`
}

// Writer writes a file of behaviours.
type Writer struct {
	out *bufio.Writer
	enc *json.Encoder
}

// NewWriter returns a Writer that buffers its output to w.
func NewWriter(w io.Writer) *Writer {
	out := bufio.NewWriterSize(w, 64<<10)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	return &Writer{out, enc}
}

// Write appends behaviour b to the file.
func (w *Writer) Write(b *Behaviour) error {
	h := b.Header
	h.Format, h.Version, h.Actions = Format, Version, len(b.Acts)-1
	if err := w.enc.Encode(h); err != nil {
		return fmt.Errorf("behaviours: write: %w", err)
	}
	was := map[string]any{}
	for _, a := range b.Acts {
		changed := map[string]any{}
		for name, v := range a.State {
			if !reflect.DeepEqual(was[name], v) {
				changed[name] = v
			}
		}
		was, a.State = a.State, changed
		if err := w.enc.Encode(a); err != nil {
			return fmt.Errorf("behaviours: write: %w", err)
		}
	}
	return nil
}

// Close flushes the buffered output. The underlying writer stays open.
func (w *Writer) Close() error { return w.out.Flush() }

// Read calls use for each behaviour of a file, and stops at the first error. Parse errors
// name the file and line.
func Read(r io.Reader, name string, use func(*Behaviour) error) error {
	in := strictjson.NewLines(r)
	var b *Behaviour
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%s:%d: %w", name, in.Number(), fmt.Errorf(format, args...))
	}
	finish := func() error {
		if n := len(b.Acts) - 1; n != b.Actions || n < 1 {
			return fmt.Errorf("%s:%d: the behaviour has %d actions after Init and its header declares %d; they must be equal and at least 1", name, b.Line, n, b.Actions)
		}
		return use(b)
	}
	for in.Scan() {
		var l struct {
			Header
			Act
		}
		if err := in.DecodeOwn(&l); err != nil {
			return bad("%w", in.Explain(err))
		}
		if l.Format != "" {
			if b != nil {
				if err := finish(); err != nil {
					return err
				}
			}
			b = &Behaviour{Header: l.Header, Line: in.Number()}
			switch {
			case l.Format == Format && l.Version == 1:
				return bad("version 1 is not supported because it has no action count; regenerate the file with `purgelab trace behaviours` to get version %d", Version)
			case l.Format != Format || l.Version != Version:
				return bad("unsupported format %q, version %d: expected %q, version %d", l.Format, l.Version, Format, Version)
			}
			continue
		}
		if b == nil {
			return bad("expected a behaviour header, found %q", excerpt.Value(string(in.Bytes())))
		}
		if l.Action == "" || len(b.Acts) == 0 && l.Action != Init {
			return bad("invalid action %q: every line needs an action, and the first must be Init", l.Action)
		}
		state := map[string]any{}
		if n := len(b.Acts); n > 0 {
			maps.Copy(state, b.Acts[n-1].State)
		}
		maps.Copy(state, l.State)
		l.Act.State = state
		b.Acts = append(b.Acts, l.Act)
		b.actLines = append(b.actLines, in.Number())
	}
	if err := in.Err(); err != nil {
		return bad("%w", err)
	}
	if b == nil {
		return fmt.Errorf("%s: %w", name, errors.New("the file contains no behaviours"))
	}
	return finish()
}
