package traces

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A design holds what is specific to the traces of one purge design.
type design struct {
	name     string
	variants []string // the variants that its trace modules support
	// resets is true if each replica purges on its own, outside the log. Such a design has no
	// incarnations: under a replicated policy, a power loss of all machines restarts op numbers.
	resets bool
	rules  []Rule // the schema of its events, one rule per action
	local  traceModule
	group  traceModule
}

// A traceModule is the TLA+ module that validates a design's traces, either for one replica or for
// the whole replica group.
type traceModule struct {
	level Level
	// root is its name, spec is the specification's module that it extends, and transfer is the
	// specification's module for snapshot transfers.
	root, spec, transfer string
	constants            []constant // the constants of TraceData that select variants
	// starts, if not nil, returns the initial disks of a piece as TLA+. restarted says that op
	// numbers may have restarted before the piece, so that the disks need not be empty.
	starts func(p Piece, restarted bool) string
	// log returns the piece's entry of TraceLogs: sequences of ops as TLA+ records.
	log func(p Piece, a *partitionLog) [][]string
	// reason describes why the specification rejects a step in a state.
	reason func(s step, f specState) string
}

// The durability policies that a trace's header may name.
const (
	persisted  = "persisted"
	replicated = "replicated"
)

// A constant tells TLC whether the traces were recorded with an optional change (a variant) to their
// purge design. It pairs the variant's name with a Boolean TLA+ constant, which the generated module
// TraceData sets to TRUE if they were.
type constant struct{ name, variant string }

// designs lists the designs that have trace modules.
var designs = []*design{&ordered, &resetRecord, &advance}

func findDesign(name string) *design {
	i := slices.IndexFunc(designs, func(d *design) bool { return d.name == name })
	if i < 0 {
		return nil
	}
	return designs[i]
}

func (d *design) traceModules() []*traceModule { return []*traceModule{&d.group, &d.local} }

func (d *design) rule(a observe.Action) (Rule, bool) {
	for _, r := range d.rules {
		if r.Action == a {
			return r, true
		}
	}
	return Rule{}, false
}

// has reports whether traces of the design can contain action a.
func (d *design) has(a observe.Action) bool {
	_, ok := d.rule(a)
	return ok
}

// validatedAt reports whether events of action a are validated at level l (one replica, or the
// whole group).
func (d *design) validatedAt(a observe.Action, l Level) bool {
	r, _ := d.rule(a)
	return r.fields(l) != nil
}

func (d *design) actionNames() string {
	var names []string
	for _, r := range d.rules {
		names = append(names, string(r.Action))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func designNames() []string {
	var names []string
	for _, d := range designs {
		names = append(names, d.name)
	}
	return names
}

// jobs splits a trace into units of work that TLC validates independently. Each job covers events of
// one partition, from either a single replica or the whole replica group.
func (d *design) jobs(t *Trace) []*job {
	var out []*job
	logs := map[op.Partition]*partitionLog{}
	for _, p := range Split(t) {
		if logs[p.Partition] == nil {
			logs[p.Partition] = logOf(t, p.Partition)
		}
		out = append(out, d.job(p, t.Header, logs[p.Partition]))
	}
	return out
}

func (d *design) job(p Piece, h Header, a *partitionLog) *job {
	j := &job{module: &d.group, piece: p, variant: h.Variant, messages: h.Messages != replicated, bookmarks: h.Bookmarks != replicated}
	restarted := d.resets && (h.Messages == replicated || h.Bookmarks == replicated)
	j.buffered, j.stores, j.absent, j.accepts = h.Buffered, h.Stores, int(h.absent()), slices.Contains(purgeAcks[2:], h.PurgeAck)
	if p.Level == Local {
		j.module = &d.local
		j.stores = slices.DeleteFunc(slices.Clone(h.Stores), func(r int) bool { return r != p.Replica })
	} else {
		j.unrecorded = len(h.Unrecorded)
		j.sessions, j.requests, j.lineage = h.Sessions, a.requests(h.Version >= RequestVersion), a.lineage()
	}
	j.steps = buildSteps(d, p, h, a)
	j.log = j.module.log(p, a)
	if j.module.starts != nil {
		j.starts = j.module.starts(p, restarted)
	}
	return j
}

// hasVariant reports whether the job's trace was recorded with the named variant of its design.
func (j *job) hasVariant(variant string) bool { return listsVariant(j.variant, variant) }

// listsVariant reports whether the comma-separated list of a trace's header contains the variant.
func listsVariant(list, variant string) bool {
	return slices.Contains(strings.Split(list, ","), variant)
}

// unsupported returns a message if the trace's header names a durability policy or a variant of the
// design that the TLA+ specification cannot validate. Otherwise it returns "".
func (d *design) unsupported(t *Trace) string {
	h := t.Header
	for _, p := range []struct{ of, policy string }{{"messages", h.Messages}, {"bookmarks", h.Bookmarks}} {
		if p.policy != "" && p.policy != persisted && p.policy != replicated {
			return fmt.Sprintf("the durability policy %q for %s is not supported; use persisted or replicated", p.policy, p.of)
		}
	}
	if h.Variant == "" {
		return ""
	}
	for v := range strings.SplitSeq(h.Variant, ",") {
		if !slices.Contains(d.variants, v) {
			return fmt.Sprintf("the variant %q of %s is not supported", v, d.name)
		}
	}
	return ""
}
