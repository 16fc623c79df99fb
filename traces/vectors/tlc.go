package vectors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// modules names each suite's module and configuration, in the specification's subdirectory "vectors".
var modules = map[string]string{PurgeSuite: "PurgeVectors", DeleteRecordsSuite: "DeleteRecordsVectors"}

// ErrNoModule means that a copy of the specification lacks the modules of the vectors.
var ErrNoModule = errors.New("the specification has no test vectors; 'purgelab spec export' writes one that has")

// runTLC runs a suite's module with the given plans, and calls use with each record that it prints.
func (gen Generator) runTLC(ctx context.Context, suite string, plans []plan, use func(tlc.Value)) error {
	module, ok := modules[suite]
	if !ok {
		return fmt.Errorf("vectors: suite %q: must be %s or %s", suite, PurgeSuite, DeleteRecordsSuite)
	}
	spec, home := gen.Spec, filepath.Join(gen.Spec, "vectors")
	cfg, err := plannedConfig(home, module)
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
		os.WriteFile(filepath.Join(dir, "Planned.cfg"), cfg, 0o666))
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
	result, err := tlc.Run(ctx, gen.Tool, o)
	if err = cmp.Or(ctx.Err(), err, malformed); err != nil {
		return fmt.Errorf("vectors: %s: %w", module, err)
	}
	if result.Verdict != tlc.Pass {
		return fmt.Errorf("vectors: %s: TLC: %s", module, result.Reason)
	}
	return nil
}

// plannedConfig returns the configuration of a suite's module in the directory home, with the
// operators that the generator replaces.
func plannedConfig(home, module string) ([]byte, error) {
	cfg, cfgErr := os.ReadFile(filepath.Join(home, module+".cfg"))
	shared, sharedErr := os.ReadFile(filepath.Join(home, "Vectors.tla"))
	_, outcomesErr := os.Stat(filepath.Join(home, "Outcomes.tla")) // the earliest specifications lack it
	mode := "Generating <- Yes"
	if definesVersion.Match(shared) {
		mode = "Version <- Two"
	}
	cfg = fmt.Appendf(cfg, "\nCONSTANTS Plans <- Chosen Emit <- PrintRecord Faults <- ChosenFaults %s\n", mode)
	return cfg, cmp.Or(cfgErr, sharedErr, outcomesErr)
}

// definesVersion recognizes a specification that 0.7.0 or an earlier release exported.
var definesVersion = regexp.MustCompile(`(?m)^Version\s*==`)

// plannedModule returns a module that extends the given one, and defines the plans as Chosen.
func plannedModule(module string, plans []plan) []byte {
	var rows, faults []string
	for _, p := range plans {
		var moves, counts []string
		for k, e := range p.path {
			moves = append(moves, strconv.Quote(e.move))
			counts = append(counts, strconv.Itoa(p.faults[k]))
		}
		rows = append(rows, "<<"+strings.Join(moves, ", ")+">>")
		faults = append(faults, "<<"+strings.Join(counts, ", ")+">>")
	}
	const layout = `---- MODULE Planned ----
EXTENDS %s
PrintRecord(record) == PrintT(ToString(record))
Yes == TRUE
Two == 2
Chosen == <<%s>>
FaultTable == <<%s>>
ChosenFaults(p) == FaultTable[p]
====
`
	return fmt.Appendf(nil, layout, module, strings.Join(rows, ",\n"), strings.Join(faults, ",\n"))
}
