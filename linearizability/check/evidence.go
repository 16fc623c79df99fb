package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/internal/text"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
)

// Evidence counts what a passing history exercised, such as the messages read and the purges whose
// effect was seen. The counts are taken from the linearization that the checker found.
type Evidence struct {
	// Messages counts the distinct messages that polls returned.
	Messages int `json:"messages_read"`
	// Purges counts the acknowledged purges and deletions, and PurgesSeen those without
	// which a later reply would be wrong.
	Purges     int `json:"purges_acknowledged"`
	PurgesSeen int `json:"purges_seen"`
	// Expiries counts the steps at which the limits of the topic removed messages.
	Expiries int `json:"expiries,omitempty"`
	// Excused counts, by allowance, the replies that the contract would reject without it.
	Excused map[string]int `json:"excused_replies,omitempty"`
}

func newEvidence(e problem.Evidence, allowances []broker.Allowance) *Evidence {
	out := &Evidence{Messages: e.Messages, Purges: e.Purges, PurgesSeen: len(e.Seen), Expiries: e.Expiries, Excused: map[string]int{}}
	for _, a := range allowances {
		out.Excused[string(a)] = 0
	}
	for a, ops := range e.Excused {
		out.Excused[string(a)] = len(ops)
	}
	return out
}

// TotalEvidence sums, over all partitions, the counts of what a passing history exercised, such as
// messages read and purges observed. It returns nil if no partition has such counts.
func TotalEvidence(partitions []Result) *Evidence {
	var total *Evidence
	for _, r := range partitions {
		e := r.Evidence
		if e == nil {
			continue
		}
		if total == nil {
			total = &Evidence{Excused: map[string]int{}}
		}
		total.Messages, total.Purges, total.PurgesSeen = total.Messages+e.Messages, total.Purges+e.Purges, total.PurgesSeen+e.PurgesSeen
		total.Expiries += e.Expiries
		for name, n := range e.Excused {
			total.Excused[name] += n
		}
	}
	return total
}

// String summarizes in one line what the history exercised, such as messages read and purges observed.
func (e *Evidence) String() string {
	parts := []string{
		text.Plural(e.Messages, "message") + " read back",
		fmt.Sprintf("%d of %s seen to take effect", e.PurgesSeen, text.Plural(e.Purges, "acknowledged purge")),
	}
	if e.Expiries > 0 {
		parts = append(parts, text.Plural(e.Expiries, "removal")+" by the limits")
	}
	for _, name := range slices.Sorted(maps.Keys(e.Excused)) {
		parts = append(parts, text.Plural(e.Excused[name], "reply")+" excused by "+name)
	}
	return strings.Join(parts, ", ")
}
