package main

import (
	"crypto/rand"
	"encoding/binary"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/impl/replica"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// runFlags are the flags that describe a run, shared by every command that
// makes one.
type runFlags struct {
	seed                                                                       uint64
	replicas, design, messages, bookmarks, positions, purgeAck, faults, defect *choice
	hold, vary, explore                                                        bool
	partitions, clients, ops, recreate, compactOps                             int
	timeout                                                                    time.Duration

	variant, workload, tune, branches string
	checker                           *choice
}

// add registers all flags of a run except --seed.
func (f *runFlags) add(cmd *cobra.Command) {
	f.replicas = newChoice("3", "1", "3", "5")
	f.design = newChoice("ordered", "ordered", "reset-record", "advance")
	f.messages = newChoice("persisted", "persisted", "replicated")
	f.bookmarks = newChoice("persisted", "persisted", "replicated")
	f.positions = newChoice("tagged", "tagged", "bare")
	f.purgeAck = newChoice("applied", "applied", "accepted", "mixed")
	f.faults = newChoice("none", classNames(faults.Classes)...)
	f.faults.other, f.faults.hint = fileExists, "or a fault plan FILE.json"
	f.defect = addDefect(cmd)
	f.checker = addChecker(cmd)
	fs := cmd.Flags()
	for _, c := range []struct {
		name string
		c    *choice
		help string
	}{
		{"replicas", f.replicas, "replicas per partition"},
		{"design", f.design, "purge design"},
		{"messages", f.messages, "durability of an append when it is acknowledged"},
		{"bookmarks", f.bookmarks, "durability of a bookmark (a stored consumer offset) when it is acknowledged"},
		{"positions", f.positions, "whether clients tag offsets with incarnation and generation"},
		{"purge-ack", f.purgeAck, "when a purge is acknowledged"},
		{"faults", f.faults, "faults to inject (docs/reference/faults.md)"},
	} {
		fs.Var(c.c, c.name, c.help+": "+c.c.list())
		if c.name != "faults" { // --faults also accepts a file
			completeChoices(cmd, c.name, c.c)
		}
	}
	fs.StringVar(&f.variant, "variant", "", replica.VariantInPlace+" for the ordered design; for reset-record, a comma-separated list of "+strings.Join(replica.VariantNames, ", ")+
		"; with --vary, an empty value keeps the seed from choosing "+replica.VariantInPlace)
	completeList(cmd, "variant", append([]string{replica.VariantInPlace}, replica.VariantNames...))
	fs.StringVar(&f.workload, "workload", "", "replay the client requests in this `file` instead of generating them")
	fs.StringVar(&f.branches, "branches", "", "replay a run of 'purgelab sweep --search' from its branches, each of the form `MS:REPLICA:CUE:DRAW`")
	fs.IntVar(&f.partitions, "partitions", 1, "number of partitions")
	fs.IntVar(&f.clients, "clients", 4, "number of concurrent clients")
	fs.IntVar(&f.ops, "ops", 300, "total number of client operations")
	fs.IntVar(&f.recreate, "recreate", 0, "number of times a partition is deleted and recreated")
	fs.IntVar(&f.compactOps, "compact-ops", 0, "compact the journal when it exceeds this many ops, so that lagging replicas need state transfer (0: no journal compaction)")
	fs.BoolVar(&f.hold, "hold", false, "delay appends and bookmark changes while a purge is in progress")
	fs.BoolVar(&f.vary, "vary", false, "let the seed choose every setting that no flag fixes, instead of using its default")
	fs.BoolVar(&f.explore, "explore", false, "let the seed choose the settings as in the default sweep: among all designs and variants, with faults aimed at purges, recoveries and snapshot installs")
	fs.StringVar(&f.tune, "tune", "", "comma-separated low-level parameters, each as `NAME=NUMBER`, such as fsync-ms=20; docs/reference/tune.md lists them")
	completeList(cmd, "tune", run.TuningNames())
	fs.DurationVar(&f.timeout, "timeout", 30*time.Second, "time limit for checking one history")
}

// addSeed registers the flag --seed.
func (f *runFlags) addSeed(cmd *cobra.Command) {
	cmd.Flags().Uint64Var(&f.seed, "seed", 0, "seed of the run (default: random, and printed)")
}

// matrixClasses returns the fault classes of the guarantee matrix, except none.
func matrixClasses() []string { return classNames(faults.Matrix[1:]) }

func classNames(classes []faults.Class) []string {
	var out []string
	for _, c := range classes {
		out = append(out, string(c))
	}
	return out
}

// fromPlan sets each flag that the user omitted to the value stored in the fault plan file, if that
// file stores settings.
func (f *runFlags) fromPlan(cmd *cobra.Command) error {
	if slices.Contains(f.faults.legal, f.faults.value) {
		return nil
	}
	kept, err := run.KeptFlags(f.faults.value)
	if err != nil {
		return &exitError{exitUsage, err}
	}
	for i := 0; i < len(kept); i++ {
		name, value := strings.TrimPrefix(kept[i], "--"), "true"
		if i+1 < len(kept) && !strings.HasPrefix(kept[i+1], "--") {
			i++
			value = kept[i]
		}
		if f.workload != "" && (name == "ops" || name == "clients") {
			continue // the workload determines them
		}
		if flag := cmd.Flags().Lookup(name); flag != nil && !flag.Changed {
			if err := cmd.Flags().Set(name, value); err != nil {
				return usageError("%s: settings: --%s: %w", f.faults.value, name, err)
			}
		}
	}
	return nil
}

// settings builds a run's settings from the flags. An unsupported combination is a usage error.
func (f *runFlags) settings(cmd *cobra.Command) (run.Settings, error) {
	if err := f.fromPlan(cmd); err != nil {
		return run.Settings{}, err
	}
	s := run.Settings{
		Seed: f.seed, Partitions: f.partitions, Design: f.design.value,
		Messages: f.messages.value, Bookmarks: f.bookmarks.value, Positions: f.positions.value, PurgeAck: f.purgeAck.value, Hold: f.hold, Recreate: f.recreate, CompactOps: f.compactOps,
		Clients: f.clients, Ops: f.ops, Faults: f.faults.value, Branches: f.branches, Defect: f.defect.value, Timeout: f.timeout,
	}
	s.Replicas = int(f.replicas.value[0] - '0')
	s.Variant, s.Workload, s.Tune, s.Checker = f.variant, f.workload, f.tune, f.checker.value
	if s.Explore = f.explore; f.vary || f.explore {
		leaveOpen(&s, cmd.Flags().Changed)
	}
	if flag := cmd.Flags().Lookup("seed"); flag != nil && !flag.Changed {
		s.Seed = randomSeed()
	}
	for _, n := range []struct {
		flag string
		v    int
	}{{"partitions", f.partitions}, {"clients", f.clients}, {"ops", f.ops}} {
		if n.v < 1 {
			return s, usageError("--%s %d: must be at least 1", n.flag, n.v)
		}
	}
	if f.workload != "" && (cmd.Flags().Changed("ops") || cmd.Flags().Changed("clients")) {
		return s, usageError("--workload %s: cannot be combined with --ops or --clients", f.workload)
	}
	if err := s.Complete(); err != nil {
		return s, &exitError{exitUsage, err}
	}
	return s, nil
}

// leaveOpen marks each run setting whose flag the user omitted, so that the seed chooses its value.
func leaveOpen(s *run.Settings, given func(flag string) bool) {
	for flag, v := range map[string]any{
		"replicas": &s.Replicas, "partitions": &s.Partitions, "clients": &s.Clients, "ops": &s.Ops,
		"design": &s.Design, "messages": &s.Messages, "bookmarks": &s.Bookmarks,
		"positions": &s.Positions, "purge-ack": &s.PurgeAck, "faults": &s.Faults,
	} {
		if !given(flag) {
			reflect.ValueOf(v).Elem().SetZero()
		}
	}
	// Zero is a valid value of these flags, so Fixed must list them to keep the seed from choosing them.
	fixed := slices.DeleteFunc([]string{"compact-ops", "hold", "recreate"}, func(flag string) bool { return !given(flag) })
	if given("variant") && s.Variant == "" && !s.Explore {
		fixed = append(fixed, "variant")
	}
	s.Vary, s.Fixed = true, strings.Join(fixed, ",")
}

// randomSeed returns a random seed with few digits, so that it is easy to retype.
func randomSeed() uint64 {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		return uint64(time.Now().UnixNano() % 1_000_000)
	}
	return binary.LittleEndian.Uint64(b[:]) % 1_000_000
}

func fileExists(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}
