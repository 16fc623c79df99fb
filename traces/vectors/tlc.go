package vectors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// modules names each suite's module and configuration, in the specification's subdirectory "vectors".
var modules = map[string]string{PurgeSuite: "PurgeVectors", DeleteRecordsSuite: "DeleteRecordsVectors"}

// ErrNoModule means that a copy of the specification lacks the modules of the vectors.
var ErrNoModule = errors.New("the specification has no test vectors; 'purgelab spec export' writes one that has")

// runTLC runs a suite's module with the given plans, and calls use with each record that it prints.
func runTLC(ctx context.Context, tool tlc.Tool, spec, suite string, plans []plan, use func(tlc.Value)) error {
	module, ok := modules[suite]
	if !ok {
		return fmt.Errorf("vectors: suite %q: must be %s or %s", suite, PurgeSuite, DeleteRecordsSuite)
	}
	home := filepath.Join(spec, "vectors")
	cfg, err := os.ReadFile(filepath.Join(home, module+".cfg"))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", spec, ErrNoModule)
	} else if err != nil {
		return fmt.Errorf("vectors: %w", err)
	}
	dir, err := os.MkdirTemp("", "purgelab-vectors-")
	if err != nil {
		return fmt.Errorf("vectors: %w", err)
	}
	defer os.RemoveAll(dir)
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, "Planned.tla"), plannedModule(module, plans), 0o666),
		os.WriteFile(filepath.Join(dir, "Planned.cfg"), append(cfg, "\nCONSTANTS Plans <- Chosen Emit <- PrintRecord\n"...), 0o666))
	if err != nil {
		return fmt.Errorf("vectors: %w", err)
	}

	var malformed error
	o := tlc.Options{Dir: dir, Module: "Planned.tla", Config: "Planned.cfg", Library: []string{spec, home}, Short: true}
	o.Line = func(line string) {
		if record, err := strconv.Unquote(line); err == nil && strings.HasPrefix(record, "[") {
			v, err := tlc.ParseValue(record)
			if malformed = cmp.Or(malformed, err); malformed == nil {
				use(v)
			}
		}
	}
	result, err := tlc.Run(ctx, tool, o)
	if err = cmp.Or(ctx.Err(), err, malformed); err != nil {
		return fmt.Errorf("vectors: %s: %w", module, err)
	}
	if result.Verdict != tlc.Pass {
		return fmt.Errorf("vectors: %s: TLC: %s", module, result.Reason)
	}
	return nil
}

// plannedModule returns a module that extends the given one, and defines the plans as Chosen.
func plannedModule(module string, plans []plan) []byte {
	var rows []string
	for _, p := range plans {
		var moves []string
		for _, e := range p.path {
			moves = append(moves, strconv.Quote(e.move))
		}
		rows = append(rows, "<<"+strings.Join(moves, ", ")+">>")
	}
	const layout = `---- MODULE Planned ----
EXTENDS %s
PrintRecord(record) == PrintT(ToString(record))
Chosen == <<%s>>
====
`
	return fmt.Appendf(nil, layout, module, strings.Join(rows, ",\n"))
}

func edgeOf(v tlc.Value) edge {
	return edge{
		from: text(field(v, "from")), to: text(field(v, "to")), move: text(field(v, "move")),
		situation: text(field(v, "situation")), simple: field(v, "simple").Text == "TRUE",
	}
}

func stepOf(v tlc.Value) Step {
	return Step{
		Action: Action(text(field(v, "action"))), Situation: text(field(v, "situation")),
		Ops: each(field(v, "ops"), opOf), Allowed: each(field(v, "allowed"), viewOf),
	}
}

func opOf(v tlc.Value) Op {
	return Op{
		Number: number(v, "number"), Kind: Kind(text(field(v, "kind"))), Messages: each(field(v, "messages"), payload),
		Generation: number(v, "generation"), Offset: number(v, "offset"),
	}
}

func viewOf(v tlc.Value) View {
	return View{
		Applied: number(v, "applied"), Generation: number(v, "generation"), Start: number(v, "start"), End: number(v, "end"),
		Messages: each(field(v, "messages"), payload), Bookmark: number(v, "bookmark"),
	}
}

// payload returns the text of a message that the specification knows by its number. The lengths vary,
// so that a stale index does not happen to point at the start of a new message.
func payload(v tlc.Value) string {
	n, _ := strconv.Atoi(v.Text)
	return "m" + v.Text + strings.Repeat("x", n*n%7)
}

// each converts the elements of a sequence. The result is not nil, because ITF has no null.
func each[T any](sequence tlc.Value, convert func(tlc.Value) T) []T {
	out := make([]T, len(sequence.Items))
	for i, item := range sequence.Items {
		out[i] = convert(item)
	}
	return out
}

func field(record tlc.Value, name string) tlc.Value {
	v, _ := record.Field(name)
	return v
}

func number(record tlc.Value, name string) Int {
	n, _ := strconv.Atoi(field(record, name).Text)
	return Int(n)
}

func text(v tlc.Value) string { return strings.Trim(v.Text, `"`) }

func texts(sequence tlc.Value) []string { return each(sequence, text) }
