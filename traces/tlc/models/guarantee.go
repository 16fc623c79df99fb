package models

import (
	"context"
	"slices"
	"strings"
	"time"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// An auxiliary property often fails a few steps before a client sees any harm, and says little about that harm.

// contractProperties say that a replica follows the clients' contract. Some of their conjuncts are about internals, and
// the specification has no words for those.
var contractProperties = []string{"Exact", "RefinesPartition"}

// auxiliary reports whether the named property is a type invariant, an inductive invariant, or the refinement of
// another design.
func auxiliary(property string) bool {
	return property == "Inv" || strings.HasSuffix(property, "TypeOK") || refinement(property)
}

func refinement(property string) bool {
	return strings.HasPrefix(property, "Refines") && !slices.Contains(contractProperties, property)
}

// violatesAuxiliary reports whether the outcome is an unexpected violation of an auxiliary property, or of a conjunct
// about internals.
func (o Outcome) violatesAuxiliary() bool {
	if o.Model.Expect != ExpectPass || o.Verdict != tlc.Fail || o.Harm == nil || o.Model.outside {
		return false
	}
	return auxiliary(o.Got()) || slices.Contains(contractProperties, o.Got()) && !o.Harm.worded
}

// guarantees returns the properties of a configuration that are not auxiliary.
func guarantees(cfg config.File) []string {
	return slices.DeleteFunc(cfg.Properties(), auxiliary)
}

// guaranteeSearch limits the search for a violated guarantee, beyond the time that the first violation took.
const guaranteeSearch = time.Minute

// preferGuarantee checks the model of an outcome again without its auxiliary properties. It returns the violation of
// a guarantee if there is one, and otherwise the first outcome.
func preferGuarantee(ctx context.Context, tool tlc.Tool, first Outcome, o Options) Outcome {
	cfg, err := first.Model.readConfig(o.Dir)
	wanted := slices.DeleteFunc(guarantees(cfg), func(name string) bool { return name == first.Got() })
	if err != nil || len(wanted) == 0 {
		return first
	}
	if limit := guaranteeSearch + time.Duration(first.Result.Seconds*float64(time.Second)); o.Timeout == 0 || limit < o.Timeout {
		o.Timeout = limit
	}
	o.Keep, o.Coverage = "", false
	others := slices.DeleteFunc(cfg.Properties(), func(name string) bool { return slices.Contains(wanted, name) })
	second := checkWith(ctx, tool, first.Model, o, extension{dropProperties: others})
	if second.Verdict != tlc.Fail || !slices.Contains(wanted, second.Got()) {
		first.guaranteesHold = second.Verdict == tlc.Pass
		return first
	}
	second.note(first.Got() + " is violated too; this counterexample shows the guarantee")
	second.Result.Seconds += first.Result.Seconds
	return second
}
