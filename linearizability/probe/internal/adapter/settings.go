package adapter

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/internal/spelling"
)

// Setting is a configuration option of the broker or of its topic. The user gives it a value with
// --set, or --vary chooses one at random.
type Setting struct {
	Name, Help string
	// Values are the choices for --vary. The first is the default, written as 0 for a number.
	Values []string
	// Undrawn lists further values that a user may set but --vary never chooses.
	Undrawn []string
	// Min and Max bound a nonzero numeric value. Max is 0 if the setting is not numeric.
	Min, Max int
	// Rare is set if a varied probe seldom draws the setting, because it narrows what the probe tests.
	Rare bool
	// Fills is set if the setting has an effect only when the log holds many kilobytes. A varied
	// probe then pads its messages.
	Fills bool
	// Limit is set if the setting limits what the topic keeps. Such settings often share their bugs.
	Limit bool
	// Enables is set if the setting only allows further requests. A failure's script shows those by its steps.
	Enables bool
	// Server is set if the setting changes the nodes' configuration and not only the topic.
	Server bool
	// Optional is set if a server may lack the setting. A varied probe draws it only for one that it configures.
	Optional bool
}

// Check returns an error unless the setting can have the value.
func (s *Setting) Check(value string) error {
	if s.Max == 0 {
		if words := slices.Concat(s.Values, s.Undrawn); !slices.Contains(words, value) {
			return fmt.Errorf("%s must be one of %s, not %q%s", s.Name, strings.Join(words, ", "), value, spelling.Hint(value, words))
		}
		return nil
	}
	if n, err := strconv.Atoi(value); err != nil || strconv.Itoa(n) != value || n != 0 && (n < s.Min || n > s.Max) {
		return fmt.Errorf("%s must be 0 or a whole number from %d to %d, not %q", s.Name, s.Min, s.Max, value)
	}
	return nil
}

// Settings holds the values of the settings that differ from their defaults.
type Settings map[string]string

// Int returns the value of a setting that is a number, or 0 if it has its default.
func (s Settings) Int(name string) int {
	n, _ := strconv.Atoi(s[name]) // Setting.Check has accepted it
	return n
}

// PayloadBytes is the message size, a setting that every broker has. The clients pad each payload
// to this size, and the history records the payload without the padding.
var PayloadBytes = Setting{
	Name: "payload-bytes", Help: "size to which each message is padded",
	Values: []string{"0", "300", "3000", "10000"}, Min: 1, Max: 1_000_000,
}

// Sync is the setting of a broker that can fsync each write before it acknowledges it.
var Sync = Setting{
	Name: "sync", Help: "always: fsync before each acknowledgement; faults of the disk imply it",
	Values: []string{"default", "always"}, Server: true,
}

// SyncsAlways reports whether the broker must fsync each write before it acknowledges it.
func (c *Config) SyncsAlways() bool { return c.Power || c.Settings[Sync.Name] == "always" }

// Millis returns the value of a setting that is a number of milliseconds.
func (s Settings) Millis(name string) time.Duration {
	return time.Duration(s.Int(name)) * time.Millisecond
}

// RecreateSetting is the setting that makes a client delete and re-create the topic under load.
// Brokers with the feature RecreateTopic offer it.
var RecreateSetting = Setting{
	Name: "topic", Help: "recreated: a client deletes and creates the topic under load, once between two settles",
	Values: []string{"fixed", "recreated"}, Rare: true, Enables: true,
}

// RecreatesTopic reports whether the user's settings make a client delete and re-create the topic
// while the workload runs.
func (c *Config) RecreatesTopic() bool { return c.Settings[RecreateSetting.Name] != "" }

// CheckRecreation refuses to re-create the topic in a cluster under faults, where a delayed request
// for the old topic could reach the new one unnoticed. A sequential script has no delayed request.
func (c *Config) CheckRecreation() error {
	if c.RecreatesTopic() && c.Faults && c.Replicas > 1 && !c.Sequential {
		return errors.New("topic=recreated takes faults only with one node, or in a script without races, pauses and partitions, because a peer could hold a deletion until the topic exists again")
	}
	return nil
}
