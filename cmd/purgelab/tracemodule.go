package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/tracefiles"
	"purgelab/linearizability/report"
	"purgelab/traces"
	"purgelab/traces/tlc/models"
	"purgelab/traces/userspec"
)

// moduleFlags holds the flags with which "purgelab trace validate" takes any module.
type moduleFlags struct {
	module, config string
	html           string
	options        userspec.Options
}

func (m *moduleFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&m.module, "module", "", "validate against this `FILE.tla`, or the module of that name, instead of a built-in design")
	f.StringVar(&m.config, "config", "", "the module's configuration `FILE.cfg` (default: the one of the same name beside it)")
	f.StringArrayVar(&m.options.Settings, "set", nil, "override a constant of the configuration, such as a bound, as `NAME=VALUE` (repeatable)")
	f.StringSliceVar(&m.options.Silent, "silent", nil, "the `ACTIONS` that may occur without an event, separated by commas")
	f.IntVar(&m.options.MaxSilent, "max-silent", userspec.DefaultMaxSilent, "the most silent steps between two events")
	f.IntVar(&m.options.MaxStates, "max-states", userspec.DefaultMaxStates, "the most possible states to follow at one event")
	f.StringVar(&m.html, "html", "", "write a page with the steps before each rejection to this `file`")
	markNotReplayed(f, "html")
}

func (m *moduleFlags) given() bool { return m.module != "" || m.config != "" }

func (m *moduleFlags) checkUsage(cmd *cobra.Command) error {
	for _, name := range []string{"module", "config", "set", "silent", "max-silent", "max-states", "html"} {
		if cmd.Flags().Changed(name) && !m.given() {
			return usageError("--%s: requires a module, as in --module FILE.tla", name)
		}
	}
	for i, action := range m.options.Silent {
		m.options.Silent[i] = strings.TrimSpace(action)
	}
	switch {
	case slices.Contains(m.options.Silent, ""):
		return usageError("--silent: the name of an action is empty")
	case m.options.MaxSilent < 1:
		return usageError("--max-silent %d: must be at least 1", m.options.MaxSilent)
	case m.options.MaxStates < 1 || m.options.MaxStates > 1<<28:
		return usageError("--max-states %d: must be between 1 and %d", m.options.MaxStates, 1<<28)
	}
	return nil
}

// model finds the module and its configuration as "spec check" does. It writes a configuration with other constants below scratch.
func (m *moduleFlags) model(cmd *cobra.Command, scratch string) (dir string, model models.Model, err error) {
	if isConfigFile(m.module) && m.config == "" {
		m.module, m.config = "", m.module
	}
	file := strings.TrimSuffix(m.module, ".tla") + ".tla"
	if err := useEnclosingSpec(cmd, []string{cmp.Or(m.config, file)}); err != nil {
		return "", model, err
	}
	dir, manifest, err := loadSpec(cmd)
	if err != nil {
		return "", model, err
	}
	config := m.config
	if config == "" {
		config, err = models.ConfigBeside(dir, manifest, file)
		if err != nil {
			return "", model, usageError("--module: %w; name a configuration with --config", err)
		}
	}
	model, err = models.FromFile(dir, manifest, config, m.module)
	if err != nil {
		return "", model, &exitError{exitUsage, err}
	}
	model, err = models.Override(dir, model, m.options.Settings, scratch)
	if err != nil {
		return "", model, usageError("--set %w", err)
	}
	return dir, model, nil
}

// validate validates traces against the module. common holds the flags that it shares with the built-in designs.
func (m *moduleFlags) validate(cmd *cobra.Command, paths []string, common traces.Options) error {
	if err := prepareOutput("html", m.html, report.Kind); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "purgelab-spec-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	o := m.options
	o.Jobs, o.Timeout, o.Keep = common.Jobs, common.Timeout, common.Keep
	o.Spec, o.Model, err = m.model(cmd, scratch)
	if err != nil {
		return err
	}
	list, err := readEach(cmd, paths, tracefiles.ReadEvents)
	if err != nil {
		return err
	}
	tool, err := locateTLC(cmd)
	if err != nil {
		return err
	}
	begun := time.Now()
	b := newBar(cmd.ErrOrStderr(), 1, "events")
	o.Progress = b.of
	reports, err := userspec.Validate(cmd.Context(), tool, o, list)
	b.done()
	if errors.As(err, new(*traces.LineError)) || errors.Is(err, userspec.ErrSilent) || errors.Is(err, models.ErrUnusable) {
		return &exitError{exitUsage, err}
	} else if err != nil {
		return undecidedError("%w", err)
	}
	total := validationTotal{tool: tool, took: time.Since(begun)}
	judged := 0
	for _, r := range reports {
		if err := total.print(cmd, r, r.Verdict, r.Events, moduleReportText(r)); err != nil {
			return err
		}
		judged += r.Judged
	}
	if m.html != "" {
		if err := writeHTML(cmd, m.html, moduleReportPage(cmd, reports)); err != nil {
			return err
		}
	}
	if judged < total.events {
		return total.finish(cmd, fmt.Sprintf(": %d validated in %.1f s", judged, total.took.Seconds()))
	}
	return total.finish(cmd, " "+total.speed())
}
