package guards

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc/models"
)

// designModules lists the modules whose effects are mutated. Package proof mutates the proved ones.
var designModules = []string{
	"Effects", "Disk", "Ordered", "OrderedGroup", "Primary", "Advance", "ResetRecordState", "ResetRecord", "ResetRecordGroup",
	"Transfer", "TransferGroup", "TransferReset", "TransferResetGroup",
}

var (
	aboutRetry    = regexp.MustCompile(`Duplicate|Retry|Reconcile|Fail|NotSynced|Propose|^(Step|Elect|Work|Hold|Release|Refuse|BecomeLeader)$`)
	aboutRecovery = regexp.MustCompile(`Boot|Crash|Power|Checkpoint|Replayed|Loaded|Leaving|Stop|Rejoin|Incarnation|Sequence|` +
		`^(Serve|Restored|Truncated|Undone|Left|Fitting|DropFloor|Recreate|LosesCache|SyncedTo)$`)
)

// subject returns the element of models.Subjects to which a mutation belongs.
func (g *Guard) subject() string {
	switch {
	case strings.HasPrefix(g.Module, "Transfer"):
		return "transfer"
	case aboutRetry.MatchString(g.Name):
		return "retry"
	case aboutRecovery.MatchString(g.Name):
		return "recovery"
	}
	return "purge"
}

// readsUnknownField reports whether a mutation reads a field that no record in the modules of scope has.
// Such a mutation is malformed, and says nothing about the models.
func (g *Guard) readsUnknownField(texts map[string]string, scope map[string]bool) bool {
	field, isField := strings.CutPrefix(g.instead, ".")
	for module := range scope {
		if isField && strings.Contains(texts[module], field+" |->") {
			return false
		}
	}
	return isField
}

// drawEffects returns all mutations of effects in a random order, in which the subjects take turns. The
// order comes from a hash of each name, so an edit of the specification replaces little of a sample.
func drawEffects(texts map[string]string, seed int) []Guard {
	bySubject, total := map[string][]Guard{}, 0
	imports := importsOf(texts)
	for _, module := range designModules {
		scope := map[string]bool{}
		read(imports, module, scope)
		for _, g := range findEffects(module, texts[module]) {
			if g.readsUnknownField(texts, scope) {
				continue
			}
			bySubject[g.subject()] = append(bySubject[g.subject()], g)
			total++
		}
	}
	rank := func(g Guard) []byte {
		sum := sha256.Sum256(fmt.Appendln(nil, seed, g.String()))
		return sum[:]
	}
	for _, list := range bySubject {
		slices.SortFunc(list, func(a, b Guard) int { return bytes.Compare(rank(a), rank(b)) })
	}
	var drawn []Guard
	for i := 0; len(drawn) < total; i++ {
		for _, subject := range models.Subjects {
			if i < len(bySubject[subject]) {
				drawn = append(drawn, bySubject[subject][i])
			}
		}
	}
	return drawn
}
