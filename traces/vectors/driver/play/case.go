package play

import (
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// Case is a case of version 2, and the name of its file without the extension.
type Case struct {
	Name string
	*vectors.Case
	full *fullCase // set for a case on a full disk, whose steps are empty
	// segments is the number of a case on several segments, or 0. Its steps are written once the log has been filled.
	segments int
}

func (c Case) recreates() bool {
	return slices.ContainsFunc(c.Steps, func(s vectors.Step) bool {
		return slices.ContainsFunc(s.Ops, func(o vectors.Op) bool { return o.Kind == vectors.Recreate })
	})
}

// distinctiveMessages returns the payloads that are too long to occur in a checksum or a timestamp by chance.
func (c Case) distinctiveMessages() (messages []string) {
	for _, s := range c.Steps[1:] { // those of the first step are names
		for _, o := range s.Ops {
			messages = append(messages, o.Messages...)
		}
	}
	return slices.DeleteFunc(messages, func(m string) bool { return len(m) < 3 })
}

// WrittenCases returns the cases of a suite that TLC does not generate, as far as the adapter supports them.
func WrittenCases(suite string, declared client.Declaration) (onSegments, onAFullDisk []Case) {
	if declared.Has(adapter.Directory) {
		for number := range segmentCases {
			onSegments = append(onSegments, segmentCase(suite, number+1))
		}
	}
	if declared.Has(adapter.Directory) || declared.Has(adapter.FullDisk) {
		onAFullDisk = casesOnAFullDisk(suite, declared)
	}
	return onSegments, onAFullDisk
}

func (c Case) isOnAFullDisk() bool { return c.full != nil }
