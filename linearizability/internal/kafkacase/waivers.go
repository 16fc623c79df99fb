package kafkacase

import (
	"slices"
	"strings"

	"purgelab/model/operation"
)

// A waiver is a value of the probe's --allow or --without. Each of these accepts one kind of Difference.
const (
	EmptyBeyondEnd  = "empty-beyond-end"
	ProduceLogStart = "produce-log-start"
	FetchBounds     = "reported-bounds"
	KeysAndHeaders  = "keys-and-headers"
	CreationReplies = "creation-replies"
)

// These allowances change how a case runs.
const holes, staleReads = "holes", "stale-reads"

// Waives reports whether a list of waivers includes one.
func Waives(waivers []string, waiver string) bool {
	return slices.Contains(waivers, waiver) || waiver == ProduceLogStart && slices.Contains(waivers, FetchBounds)
}

// fieldWaivers maps a command and a field of its answer to the waiver that accepts any value there.
var fieldWaivers = map[[2]string]string{
	{"produce", "start"}: ProduceLogStart, {"fetch", "start"}: FetchBounds, {"fetch", "high-watermark"}: FetchBounds,
	{"fetch", "key"}: KeysAndHeaders, {"fetch", "headers"}: KeysAndHeaders,
}

// waiverOf returns the waiver that accepts a difference in the answer to a step, or "".
func (s *Step) waiverOf(answer, field string) string {
	if s.Has("beyond-end") && answer == success {
		return EmptyBeyondEnd
	}
	return fieldWaivers[[2]string{s.verb(), field}]
}

// stepFeatures maps a command or an argument to the features that its step uses. No other step depends on such a step.
var stepFeatures = map[string][]operation.Feature{
	"fetch": {operation.FeaturePollOffset}, "offsets": {operation.FeatureListOffsets},
	"timestamps": {operation.FeatureListOffsets, operation.FeatureTimestamps},
	"commit":     {operation.FeatureBookmarks}, "committed": {operation.FeatureBookmarks}, "retry": {operation.FeatureDedupID},
	"create-topics-concurrently": {CreationReplies},
}

// Under returns the case without the requests and the comparisons that some waivers leave out.
func (c *Case) Under(waivers []string) *Case {
	waived := func(f operation.Feature) bool { return Waives(waivers, string(f)) }
	narrowed := &Case{Name: c.Name, Needs: c.Needs, waivers: waivers}
	for _, step := range c.Steps {
		if step.verb() == "delete-records" && waived(operation.FeatureNegativeCutoff) {
			step.dropNegativeCutoffs()
		}
		if !slices.ContainsFunc(strings.Fields(step.Command), func(word string) bool { return slices.ContainsFunc(stepFeatures[word], waived) }) {
			narrowed.Steps = append(narrowed.Steps, step)
		}
	}
	return narrowed
}

func (s *Step) dropNegativeCutoffs() {
	without := func(text, prefix string) string {
		return strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.HasPrefix(line, prefix) }), "\n")
	}
	for line := range strings.Lines(s.Input) {
		if f := strings.Fields(line); parse(f[2]) < latest {
			entry := f[0] + " " + f[1]
			s.Input, s.Answer = without(s.Input, entry+" "), without(s.Answer, entry+":")
		}
	}
}
