package main

import (
	"strings"

	"github.com/spf13/cobra"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
)

// contractFlags say how a history file is read and which contract applies.
type contractFlags struct {
	semantics, format, commits *choice
	allow                      []string
	deliveryLimit              uint16
}

const nextOffset = "next-offset"

func (f *contractFlags) add(cmd *cobra.Command) {
	fs := cmd.Flags()
	addChoice := func(name, help string, legal ...string) *choice {
		c := newChoice(legal[0], legal...)
		fs.Var(c, name, help+": "+c.list())
		completeChoices(cmd, name, c)
		return c
	}
	f.semantics = addChoice("semantics", "contract to check against", contract.Names()...)
	f.format = addChoice("format", "format of the history file", foreign.Formats...)
	f.commits = addChoice("commits", "which offset a recorded commit stores", "last-read", nextOffset)
	fs.StringSliceVar(&f.allow, "allow", nil, "behaviours to tolerate because the broker permits them: "+strings.Join(contract.OptionNames(), ", "))
	completeList(cmd, "allow", contract.OptionNames())
	fs.Uint16Var(&f.deliveryLimit, "delivery-limit", contract.DefaultDeliveryLimit, "the queue's delivery limit, for --allow delivery-limit")
}

func (f *contractFlags) contract() (contract.Contract, error) {
	c, err := contract.Find(f.semantics.value)
	if err != nil {
		return c, &exitError{exitUsage, err}
	}
	if c, err = c.Weaken(f.allow); err != nil {
		return c, usageError("--allow: %w", err)
	}
	c.NextOffsetCommits = f.commits.value == nextOffset
	if f.deliveryLimit != contract.DefaultDeliveryLimit {
		c.DeliveryLimit = new(int(f.deliveryLimit))
	}
	return c, nil
}
