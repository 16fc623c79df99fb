// Package tracefiles implements the file operations of "purgelab trace": it writes
// traces of simulated runs, writes behaviours of the specification, and replays a
// file of behaviours. Files are written atomically.
package tracefiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"purgelab/impl/defect"
	"purgelab/internal/output"
	"purgelab/traces/behaviours"
	"purgelab/traces/replay"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Selection says which behaviours of a TLA+ model to write to files: random ones, or a set that takes
// every transition.
type Selection struct {
	// Cover selects behaviours that together take every transition; the other fields are then unused.
	Cover        bool
	Count, Steps int // number and maximum length of random behaviours
	Seed         int64
}

// Written describes a file of TLA+ behaviours that WriteBehaviours wrote.
type Written struct {
	File        string `json:"file"`
	Behaviours  int    `json:"behaviours"`
	Actions     int    `json:"actions"`
	Seed        int64  `json:"seed,omitempty"`        // set for random behaviours
	Transitions int    `json:"transitions,omitempty"` // set for Selection.Cover
	States      int    `json:"states,omitempty"`      // set for Selection.Cover
}

var behavioursKind = output.Beginning("a file of behaviours", `\{"format":"`+behaviours.Format+`"`)

// WriteBehaviours writes behaviours of model m into dir and calls step after each.
func WriteBehaviours(ctx context.Context, tool tlc.Tool, spec string, m models.Model, sel Selection, dir string, step func()) (Written, error) {
	out := Written{File: filepath.Join(dir, m.Name+"-cover.ndjson")}
	if !sel.Cover {
		out = Written{File: filepath.Join(dir, fmt.Sprintf("%s-%d.ndjson", m.Name, sel.Seed)), Seed: sel.Seed}
	}
	err := output.Write(out.File, behavioursKind, func(file io.Writer) error {
		w := behaviours.NewWriter(file)
		write := func(b *behaviours.Behaviour) error {
			step()
			out.Behaviours++
			out.Actions += len(b.Acts) - 1
			return w.Write(b)
		}
		if !sel.Cover {
			return errors.Join(behaviours.Simulate(ctx, tool, spec, m, sel.Count, sel.Steps, sel.Seed, write), w.Close())
		}
		g, err := behaviours.Explore(ctx, tool, spec, m)
		if err != nil {
			return err
		}
		out.Transitions, out.States = g.Transitions(), g.States()
		return errors.Join(g.Cover(write), w.Close())
	})
	return out, err
}

// Replayed is the outcome of replaying one file of TLA+ behaviours on the implementation.
type Replayed struct {
	File       string             `json:"file"`
	Behaviours int                `json:"behaviours"`
	Actions    int                `json:"actions"`
	Difference *replay.Difference `json:"difference,omitempty"`
}

var errDiffers = errors.New("the implementation differs from the specification")

// Replay replays a file's TLA+ behaviours on the implementation until the two differ, and calls step
// after each behaviour. A test vector counts as one behaviour. An error means that the file is unreadable
// or that ctx has ended.
func Replay(ctx context.Context, file string, defects defect.Set, step func()) (Replayed, error) {
	if holds(file, Vector) {
		defer step()
		return replayVector(ctx, file, defects)
	}
	out := Replayed{File: file}
	f, err := open(file)
	if err != nil {
		return out, err
	}
	defer f.Close()
	err = behaviours.Read(f, file, func(b *behaviours.Behaviour) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		diff, err := replay.Replay(b, defects)
		if err != nil {
			line := b.Line
			if misread, ok := errors.AsType[*replay.MisreadError](err); ok {
				line = misread.Line
			}
			return fmt.Errorf("%s:%d: %w", file, line, err)
		}
		step()
		out.Behaviours++
		out.Actions += len(b.Acts) - 1
		if out.Difference = diff; diff != nil {
			return errDiffers
		}
		return nil
	})
	if errors.Is(err, errDiffers) {
		return out, nil
	}
	return out, err
}
