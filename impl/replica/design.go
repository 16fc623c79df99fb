package replica

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/replica/internal/design"
)

// Design selects how a partition is purged.
type Design uint8

const (
	// Ordered makes a purge an op of the log, so every replica purges at the same op. Offsets
	// restart at 0.
	Ordered Design = iota
	// ResetRecord makes each replica purge on its own when it learns of the intent. The purge
	// covers every op in that replica's journal at that moment. Offsets restart at 0.
	ResetRecord
	// Advance makes a purge a deletion of all records, an op like any other. Offsets
	// continue.
	Advance
)

var designNames = []string{"ordered", "reset-record", "advance"}

func (d Design) String() string { return designNames[d] }

// ParseDesign returns the purge design with the name s, as Design.String prints it.
func ParseDesign(s string) (Design, error) {
	i, err := parseName("design", s, designNames)
	return Design(i), err
}

// Intents reports whether, in this design, a purge request is first committed by the metadata
// plane, which assigns its generation.
func (d Design) Intents() bool { return d.with(Variants{}).UsesIntents }

// Agrees reports whether the design guarantees that all replicas of a partition reach the same state.
func (d Design) Agrees() bool { return d.with(Variants{}).LogsPurges }

func (d Design) with(v Variants) design.Design {
	switch d {
	case ResetRecord:
		return design.ResetRecord(v.TaggedBookmarks, v.RetrySync)
	case Advance:
		return design.Advance()
	}
	if v.InPlace {
		return design.InPlace()
	}
	return design.Ordered()
}

func (c *Config) design() design.Design {
	d := c.Design.with(c.Variants)
	if c.Engine != nil {
		d.Storage = c.Engine
	}
	return d
}

// Variants are optional changes to a design: InPlace to Ordered, and the others to ResetRecord. The
// zero value is the unmodified design.
type Variants struct {
	// TaggedBookmarks stores each bookmark together with its generation.
	TaggedBookmarks bool
	// KeepFloor keeps the floor (the last op that the latest purge covers) when op numbers
	// restart, instead of dropping it.
	KeepFloor bool
	// RetrySync retries a step of a purge after a failed fsync, although that fsync may
	// have dropped the dirty data. Without it the replica stops and its machine reboots.
	RetrySync bool
	// InPlace keeps one directory instead of one per generation. A purge deletes its files under a
	// marker, and a restart resumes that instead of replaying the ops before the purge.
	InPlace bool
}

// VariantNames lists the names of the variants of the reset-record design, in the order in which
// Variants.String prints them.
var VariantNames = []string{"tagged-bookmarks", "keep-floor", "retry-sync"}

// VariantInPlace is the name of the variant of the ordered design.
const VariantInPlace = "in-place"

// allVariantNames has the name of each element of Variants.flags.
var allVariantNames = append(slices.Clone(VariantNames), VariantInPlace)

func (v *Variants) flags() []*bool {
	return []*bool{&v.TaggedBookmarks, &v.KeepFloor, &v.RetrySync, &v.InPlace}
}

// Check returns an error unless design d has every variant in v.
func (v Variants) Check(d Design) error {
	if v.InPlace && d != Ordered {
		return fmt.Errorf("variant in-place requires design ordered, not %s", d)
	}
	if v.InPlace = false; v != (Variants{}) && d != ResetRecord {
		return fmt.Errorf("variant %s requires design reset-record, not %s", v, d)
	}
	return nil
}

// String returns the names of the enabled variants, separated by commas.
func (v Variants) String() string {
	var out []string
	for i, on := range v.flags() {
		if *on {
			out = append(out, allVariantNames[i])
		}
	}
	return strings.Join(out, ",")
}

// ParseVariants parses a comma-separated list of variants (see VariantNames and VariantInPlace), in any order.
func ParseVariants(list string) (Variants, error) {
	var v Variants
	if list == "" {
		return v, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i, err := parseName("variant", name, allVariantNames)
		if err != nil {
			return v, err
		}
		*v.flags()[i] = true
	}
	return v, nil
}

// parseName returns the index of name in names, or an error that lists the valid names.
func parseName(what, name string, names []string) (int, error) {
	i := slices.Index(names, name)
	if i < 0 {
		return 0, fmt.Errorf("%s %q: must be one of %s", what, name, strings.Join(names, ", "))
	}
	return i, nil
}
