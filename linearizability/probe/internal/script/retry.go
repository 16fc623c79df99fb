package script

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// WithRetries returns the script with a last step for each of the given messages, which sends its append again.
// The message's name is the identity of both. The retry has a new payload, so that a read shows which was stored.
func (s *Script) WithRetries(messages []op.Payload) *Script {
	c, next := s.clone(), s.highestNumber()
	c.Steps = nil
	var retries []Step
	retried := func(m op.Payload) bool { return slices.Contains(messages, m) }
	for _, step := range s.Steps {
		if !step.isPlainAppend() || !slices.ContainsFunc(step.Ask.Payloads, retried) {
			c.Steps = append(c.Steps, step)
			continue
		}
		for _, m := range step.Ask.Payloads { // an identity belongs to one message
			single := step
			if single.Ask.Payloads = []op.Payload{m}; retried(m) {
				single.Ask.DedupID = string(m)
				retry := single
				next++
				retry.Ask.Payloads = []op.Payload{numbered(next)}
				retries = append(retries, retry)
			}
			c.Steps = append(c.Steps, single)
		}
	}
	c.Steps = append(c.Steps, retries...)
	return c
}

// isRetry reports whether a step is an append with the identity of an earlier one.
func (s *Script) isRetry(i int) bool {
	id := s.Steps[i].Ask.DedupID
	return id != "" && s.Steps[i].Verb == operation.Append && slices.ContainsFunc(s.Steps[:i], func(earlier Step) bool { return earlier.Ask.DedupID == id })
}

// withoutRetries returns the script without its retries, and with appends that have no identity.
func (s *Script) withoutRetries() *Script {
	c := s.filter(func(i int, _ *Step) bool { return !s.isRetry(i) })
	for i := range c.Steps {
		c.Steps[i].Ask.DedupID = ""
	}
	return c
}
