package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
)

// contractFlags say how a history file is read, and against which broker's contract it is checked.
type contractFlags struct {
	semantics, format, commits *choice
	allow, limits              []string
	deliveryLimit              uint16
	maxPurgeDelay, timeUnit    string
}

func (f *contractFlags) add(cmd *cobra.Command) {
	fs := cmd.Flags()
	addChoice := func(name, help string, legal ...string) *choice {
		c := newChoice(legal[0], legal...)
		fs.Var(c, name, help+": "+c.list())
		completeChoices(cmd, name, c)
		return c
	}
	f.semantics = addChoice("semantics", "contract to check against, in place of the file's own (without either, each one that fits is tried)", contract.Names()...)
	f.format = addChoice("format", "format of the history file", foreign.Formats...)
	f.commits = addChoice("commits", "which offset store-bookmark and get-bookmark record (Kafka commits the next one; if nothing says which, both are tried)", contract.LastRead, contract.NextOffset)
	fs.Lookup("semantics").DefValue, fs.Lookup("commits").DefValue = "", "" // neither value is assumed
	fs.StringSliceVar(&f.allow, "allow", nil, "behaviours to tolerate because the broker permits them: "+strings.Join(contract.OptionNames(), ", "))
	completeList(cmd, "allow", contract.OptionNames())
	fs.Uint16Var(&f.deliveryLimit, "delivery-limit", contract.DefaultDeliveryLimit, "the queue's delivery limit, for --allow delivery-limit")
	fs.StringSliceVar(&f.limits, "limits", nil, "the topic's limits, as `name=value`: messages, bytes, padded_to, message_overhead, append_overhead, per_subject, tombstone_age, age, ack_wait, unacked")
	fs.StringVar(&f.maxPurgeDelay, "max-purge-delay", "",
		"maximum `delay` between the acknowledgement of a purge, or under kafka of a topic's deletion, and its effect, or else by which a read lags: "+
			"a number in the history's time unit, or a duration (a pass assumes at most "+contract.DefaultDeletionDelay+" by default)")
	fs.StringVar(&f.timeUnit, "time-unit", "", "`unit` of the history's numeric times, which a duration such as age=5s needs: "+strings.Join(foreign.TimeUnits, ", "))
	completeList(cmd, "time-unit", foreign.TimeUnits)
}

// read reads a history and returns the contract to check it against. Without --semantics, it uses
// the contract that the file declares, and the other flags override individual settings.
func (f *contractFlags) read(cmd *cobra.Command, paths []string) (*contract.History, *contract.Contract, error) {
	if f.timeUnit != "" && !slices.Contains(foreign.TimeUnits, f.timeUnit) {
		return nil, nil, usageError("--time-unit %q: expected one of %s", f.timeUnit, strings.Join(foreign.TimeUnits, ", "))
	}
	if _, err := f.contract(cmd, nil); err != nil && !f.defersToFile(cmd) {
		return nil, nil, err
	}
	for _, path := range paths {
		if file := filepath.Join(path, run.HistoryFile); path != "" && fileExists(file) {
			return nil, nil, usageError("%s: is the directory of a run; check its history with 'purgelab check %s', or see its results with 'purgelab report %[1]s'", path, file)
		}
	}
	h, err := contract.Load(foreign.Format(f.format.value), paths...)
	if err != nil {
		return nil, nil, &exitError{exitUsage, err}
	}
	c, err := f.contract(cmd, h)
	if err != nil {
		return nil, nil, err
	}
	if err := c.Validate(h); err != nil {
		return nil, nil, &exitError{exitUsage, err}
	}
	return h, &c, nil
}

func (f *contractFlags) defersToFile(cmd *cobra.Command) bool {
	return !cmd.Flags().Changed("semantics")
}

// contract builds the contract to check from the flags and from the contract that the history h
// declares. h may be nil.
func (f *contractFlags) contract(cmd *cobra.Command, h *contract.History) (contract.Contract, error) {
	d, given := history.Declaration{Semantics: f.semantics.value}, cmd.Flags().Changed
	if h != nil && h.Declared != nil && f.defersToFile(cmd) {
		if _, err := contract.Declared(h.Declared); err != nil {
			return contract.Contract{}, usageError("%s: the contract event: %w", h.Path, err)
		}
		d = *h.Declared
	} else if h != nil && f.defersToFile(cmd) && h.IsKafkas() {
		d.Semantics = "kafka"
	}
	if named, _ := contract.Find(d.Semantics); h != nil && h.Declared != nil && named.HasCommits() {
		d.Commits = h.Declared.Commits // the convention belongs to the file, under any contract
	}
	if given("time-unit") {
		d.TimeUnit = f.timeUnit
	}
	if given("allow") {
		d.Allow = f.allow
	}
	if given("commits") {
		d.Commits = f.commits.value
	}
	if given("max-purge-delay") {
		d.MaxPurgeDelay = f.maxPurgeDelay
	}
	if f.deliveryLimit != contract.DefaultDeliveryLimit {
		d.DeliveryLimit = new(uint32(f.deliveryLimit))
	} else if given("delivery-limit") {
		d.DeliveryLimit = nil
	}
	for _, limit := range f.limits {
		name, value, _ := strings.Cut(limit, "=")
		if err := d.Limits.Set(name, value); err != nil {
			return contract.Contract{}, usageError("--limits: %w", err)
		}
	}
	c, err := contract.Declared(&d)
	if err != nil {
		return c, usageError("--allow: %w", err)
	}
	c.Assumed = h != nil && h.Declared == nil && f.defersToFile(cmd) && !h.IsKafkas()
	c.Uncompacted = c.Limits.PerSubject == 0 && slices.ContainsFunc(f.limits, func(limit string) bool { return strings.HasPrefix(limit, "per_subject=") })
	return c, nil
}
