package behaviours

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// weighted lists the modules whose random behaviours use MCReplayWeights.tla. The others steer their
// behaviours towards rarer events, such as a new incarnation, or have no purge.
var weighted = []string{
	"SIMOrdered.tla", "SIMTransfer.tla", "SIMOrderedGroup.tla",
	"SIMAdvance.tla", "SIMTransferAdvance.tla", "SIMAdvanceGroup.tla",
	"SIMResetRecord.tla", "SIMTransferReset.tla",
}

// weightedPrinting is like printing, but draws each step by weight. It does not use the hook Taken,
// because Weighted evaluates the next-state action twice.
const weightedPrinting = `---- MODULE Behaviours ----
EXTENDS %s, MCReplayWeights
PrintFrom == IF Retrying THEN TRUE ELSE PrintT(ToString(<<"FROM", last, SimShown>>))
DrawnWeightOf(name) == ShiftedWeightOf(name, HasMessages)
DrawnInit == WeightedInit(SimInit)
DrawnNext == \E luck \in Luck : PrintFrom /\ Weighted(luck, SimNext, last, log)
====
`

// withWeights returns the module and the configuration that draw weighted behaviours of a module with
// the configuration cfg. It returns false if they have no weights, as in an older export.
func withWeights(spec, module, cfg string) (newModule, newCfg string, ok bool) {
	file := config.Parse(cfg)
	if _, err := os.Stat(tlc.Locate(spec, "MCReplayWeights.tla")); err != nil || !slices.Contains(weighted, module) || file.Name(config.Specification) != "SimSpec" {
		return "", "", false
	}
	newModule = fmt.Sprintf(weightedPrinting, strings.TrimSuffix(module, ".tla"))
	return newModule, file.Without(config.Specification).With("INIT DrawnInit\nNEXT DrawnNext\nCONSTANT WeightOf <- DrawnWeightOf").String(), true
}
