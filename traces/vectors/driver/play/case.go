package play

import (
	"slices"

	"purgelab/traces/vectors"
)

// Case is a case of version 2, and the name of its file without the extension.
type Case struct {
	Name string
	*vectors.Case
	full *fullCase // set for a case on a full disk, whose steps are empty
}

func (c Case) recreates() bool {
	return slices.ContainsFunc(c.Steps, func(s vectors.Step) bool {
		return slices.ContainsFunc(s.Ops, func(o vectors.Op) bool { return o.Kind == vectors.Recreate })
	})
}

// distinctiveMessages returns the payloads that are too long to occur in a checksum or a timestamp by chance.
func (c Case) distinctiveMessages() (messages []string) {
	for _, s := range c.Steps {
		for _, o := range s.Ops {
			messages = append(messages, o.Messages...)
		}
	}
	return slices.DeleteFunc(messages, func(m string) bool { return len(m) < 3 })
}
