package contract

import (
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// This file applies what a recorder has stated about single topics, and about what it has left out.

// allowancesOf returns those that the history declares for the topic of an operation.
func allowancesOf(o *operation.Op) (all []broker.Allowance) {
	for _, name := range o.Under().Allowances() {
		all = append(all, broker.Allowance(name))
	}
	return all
}

// allowancesFor returns those of the contract, and those of a partition's topic.
func (c *Contract) allowancesFor(part []operation.Op) []broker.Allowance {
	all := c.allowances()
	for _, a := range allowancesOf(&part[0]) {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// acceptsAllowances returns an error unless the contract has each allowance of an operation's topic.
func (c *Contract) acceptsAllowances(o *operation.Op) error {
	if _, err := c.Weaken(o.Under().Allowances()); err != nil {
		return fmt.Errorf("topic-allow: %w", err)
	}
	return nil
}

// givenByTopic lists the guarantees that only some topics waive.
func (c *Contract) givenByTopic(h *History, parts [][]operation.Op) (out []NotJudged) {
	for _, option := range c.Options {
		var topics []string
		for _, part := range parts {
			if slices.Contains(part[0].Under().Allowances(), option.Name) && !c.allowed[option.Name] {
				topics = append(topics, h.topicName(part[0].Partition))
			}
		}
		slices.Sort(topics)
		topics = slices.Compact(topics)
		if len(topics) > 0 {
			out = append(out, NotJudged{option.Name, "allowed" + inTopics(topics) + ": " + option.Says})
		}
	}
	return out
}

// inTopics returns "" unless the history names the topics.
func inTopics(names []string) string {
	switch {
	case names[0] == "":
		return ""
	case len(names) == 1:
		return " in the topic " + excerpt.Name(names[0])
	}
	return fmt.Sprintf(" in %s and %d other topics", excerpt.Name(names[0]), len(names)-1)
}

func wordOmission(o *foreign.Omission) NotJudged {
	if o.Error {
		return NotJudged{"what follows an error", excerpt.Message(o.Why)}
	}
	return NotJudged{excerpt.Message(o.What), excerpt.Message(o.Why)}
}

// listOmissions has one entry for the omissions that differ only in their topic.
func (h *History) listOmissions() (out []NotJudged) {
	topics := map[NotJudged][]string{}
	for i := range h.Availability.Omissions {
		n := wordOmission(&h.Availability.Omissions[i])
		if topics[n] == nil {
			out = append(out, n)
		}
		topics[n] = append(topics[n], h.Availability.Omissions[i].Topic)
	}
	for i, n := range out {
		out[i].Promise += inTopics(topics[n])
	}
	return out
}

func undecidedBecause(o *foreign.Omission) *undecided.Reason {
	if o.Error {
		return undecided.IncompleteRecording.Because("the recording is incomplete: %s", wordOmission(o).Why)
	}
	return undecided.Omission.Because("the verdict depends on something that is not checked: %s", wordOmission(o))
}

// addOmissions leaves a partition undecided if its topic lacks something on which its verdict depends.
func (t *topology) addOmissions(r *check.Result) {
	life := t.lives[r.Partition]
	absent := life != nil && life.Previous != nil && life.Exists == operation.Never
	for _, o := range t.decisiveOmissions[t.topicName(r.Partition)] {
		if r.Verdict == verdict.Pass && !absent || r.Verdict == verdict.Fail && o.Error {
			leaveUndecided(r, check.Property, undecidedBecause(o))
		}
	}
}

// doubtOfTotal returns why a history cannot pass although each of its partitions does, or nil.
func (t *topology) doubtOfTotal(account *Account) *undecided.Reason {
	for i := range t.Availability.Omissions {
		if o := &t.Availability.Omissions[i]; o.Undecided {
			return undecidedBecause(o)
		}
	}
	if account != nil && !t.stores && account.Commits.Acknowledged == 0 && account.Records.Acknowledged == 0 {
		return undecided.NothingStored.Because("no record and no commit was acknowledged or read")
	}
	return nil
}
