package contract

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/linearizability/history"
)

// The values of Declaration.Commits, which say whether a committed consumer offset is that of the
// last message read or of the next one to read.
const (
	LastRead   = "last-read"
	NextOffset = "next-offset"
)

// Declared returns the contract, the set of rules for checking a broker, that a history file asks
// for. d is the file's header line, which names the contract and its options.
func Declared(d *history.Declaration) (Contract, error) {
	c, err := Find(d.Semantics)
	if err != nil {
		return c, err
	}
	if commits := cmp.Or(d.Commits, LastRead); commits != LastRead && commits != NextOffset {
		return c, fmt.Errorf("commits %q: expected %s or %s", commits, LastRead, NextOffset)
	}
	c.NextOffsetCommits, c.MaxPurgeDelay, c.Limits = d.Commits == NextOffset, d.MaxPurgeDelay, d.Limits
	c.LastReadCommits, c.TimeUnit, c.MaxMarkerDelay = d.Commits == LastRead, d.TimeUnit, d.MaxMarkerDelay
	if d.DeliveryLimit != nil {
		c.DeliveryLimit = new(int(*d.DeliveryLimit))
	}
	return c.Weaken(d.Allow)
}

// Declaration returns the header line with which a history file asks to be checked against contract
// c. It holds the contract's name and options. Declared converts it back.
func (c *Contract) Declaration() *history.Declaration {
	d := &history.Declaration{Semantics: c.Name, MaxPurgeDelay: c.MaxPurgeDelay, MaxMarkerDelay: c.MaxMarkerDelay, Limits: c.Limits, TimeUnit: c.TimeUnit}
	for _, a := range c.allowances() {
		d.Allow = append(d.Allow, string(a))
	}
	d.Commits = c.commits(&History{})
	if c.DeliveryLimit != nil {
		d.DeliveryLimit = new(uint32(*c.DeliveryLimit))
	}
	return d
}

// commits returns the convention of the bookmarks of h, or "" if neither the contract nor the history states one.
func (c *Contract) commits(h *History) string {
	switch {
	case c.NextOffsetCommits:
		return NextOffset
	case c.LastReadCommits:
		return LastRead
	case h.Declared != nil && c.HasCommits(): // the convention belongs to the file, under any contract
		return h.Declared.Commits
	}
	return ""
}

// Describe returns the contract's name with its waived guarantees and its settings.
func (c *Contract) Describe() string {
	d, parts := c.Declaration(), []string{c.Name}
	if d.Allow != nil {
		parts = append(parts, "allowing "+strings.Join(d.Allow, ", "))
	}
	if d.Commits == NextOffset {
		parts = append(parts, "with "+d.Commits+" commits")
	}
	if d.MaxPurgeDelay != "" {
		parts = append(parts, "with a purge delay of at most "+d.MaxPurgeDelay)
	}
	if d.MaxMarkerDelay != "" {
		parts = append(parts, "with a marker delay of at most "+d.MaxMarkerDelay)
	}
	if d.DeliveryLimit != nil {
		parts = append(parts, fmt.Sprint("with a delivery limit of ", *d.DeliveryLimit))
	}
	if limits := d.Limits.String(); limits != "" {
		parts = append(parts, "with the limits "+limits)
	}
	return strings.Join(parts, ", ")
}

// IsTimed reports whether a verdict depends on the times of a history, and not only on their order.
func (c *Contract) IsTimed() bool {
	return c.MaxPurgeDelay != "" || c.MaxMarkerDelay != "" || c.Limits.Age != "" || c.Limits.AckWait != "" || c.Limits.TombstoneAge != ""
}
