package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/internal/spelling"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
)

// designSetting is the key in Options.Settings that selects purgelabd's purge design.
// Options.Server.Design is another way to select it, and the two must agree.
const designSetting = "design"

// KnownSettings lists what Options.Settings can name.
func (o *Config) KnownSettings() []adapter.Setting {
	return append([]adapter.Setting{adapter.PayloadBytes}, o.Adapter.Settings...)
}

// completeSettings validates the settings, and keeps those that differ from their defaults.
func (o *Config) completeSettings() error {
	given, known := maps.Clone(o.Settings), o.KnownSettings()
	o.Settings = map[string]string{}
	if design := o.Server.Design; design != "" {
		if set, ok := given[designSetting]; ok && set != design {
			return fmt.Errorf("--design %s contradicts the setting design=%s", design, set)
		}
		o.Settings[designSetting] = design
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		i := slices.IndexFunc(known, func(s adapter.Setting) bool { return s.Name == name })
		if i < 0 {
			var names []string
			for _, s := range known {
				names = append(names, s.Name)
			}
			return fmt.Errorf("unknown setting %q%s; the settings of %s are %s", name, spelling.Hint(name, names), o.Target, strings.Join(names, ", "))
		}
		if err := known[i].Check(given[name]); err != nil {
			return fmt.Errorf("the setting %w", err)
		}
		if given[name] == known[i].Values[0] {
			continue
		}
		if known[i].Server && !o.configuresNodes() {
			return fmt.Errorf("the setting %s applies only to a broker that the probe starts and configures", name)
		}
		o.Settings[name] = given[name]
	}
	if o.Server.Design = o.Settings[designSetting]; len(o.Settings) == 0 {
		o.Settings = nil
	}
	if o.Adapter.Check == nil {
		return nil
	}
	config := o.AdapterConfig()
	return o.Adapter.Check(&config)
}

// PayloadBytes is the size to which the clients pad each message.
func (o *Config) PayloadBytes() int {
	return adapter.Settings(o.Settings).Int(adapter.PayloadBytes.Name)
}

// AdapterConfig converts the probe's options into the configuration of a broker's adapter.
func (o *Config) AdapterConfig() adapter.Config {
	return adapter.Config{
		Addrs: o.Addrs, Replicas: o.Nodes, Local: o.configuresNodes(), Timeout: o.Timeout,
		Faults:     len(o.Faults) > 0,
		Stops:      fault.First(o.Faults, func(f *fault.Fault) bool { return f.Stops }) != nil,
		Crashes:    fault.First(o.Faults, func(f *fault.Fault) bool { return f.Crashes }) != nil,
		Power:      fault.First(o.Faults, func(f *fault.Fault) bool { return f.Needs&fault.Disk != 0 && !f.Holds }) != nil,
		Sequential: o.Script != nil && o.Script.Sequential(),
		Races:      o.Script != nil && o.Script.Clients() > 1, MayLowerLimit: o.Script != nil && o.Script.MayLowerLimit(),
		ServerBin: o.ServerBin, Command: o.Command, NodeCommand: o.NodeCommand, CleanupCommand: o.CleanupCommand,
		Allow: o.Allow, Waived: o.Waived, Without: o.Without, Settings: o.Settings, Server: o.Server, TLS: o.TLS, Login: o.Login,
	}
}
