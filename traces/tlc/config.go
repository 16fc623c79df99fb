package tlc

import (
	"os"
	"strings"

	"purgelab/traces/internal/config"
)

// Config lists the invariants and temporal properties that a TLC configuration file names.
type Config struct {
	Invariants []string
	Properties []string // temporal properties, refinement included
}

// ConfigFile is the text of a TLC configuration, which can be read and edited by sections and constants.
type ConfigFile = config.File

// ParseConfigFile parses the text of a configuration.
func ParseConfigFile(text string) ConfigFile { return config.Parse(text) }

// ReadConfig reads a configuration file.
func ReadConfig(path string) (Config, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return Config{}, err
	}
	return parseConfig(string(b)), nil
}

func parseConfig(text string) Config {
	f := config.Parse(text)
	return Config{Invariants: f.Names(config.Invariant), Properties: f.Names(config.Property)}
}

const oneOf = "one of "

// violated returns the name of the property that a TLC violation message refers to. TLC's message
// names an invariant, but not a refinement or a temporal property. For those, violated returns the
// configuration's only PROPERTY. If there are several, it returns "one of" and their names, which
// equals no expected name.
func (c Config) violated(m Message) string {
	switch m.Number {
	case msgDeadlock:
		return Deadlock
	case msgAssumptionFalse:
		return Assumption
	case msgAssertion:
		return Assertion
	}
	if f := reNamed.FindStringSubmatch(m.Text); f != nil && reName.MatchString(f[1]) {
		return f[1]
	}
	if len(c.Properties) == 1 {
		return c.Properties[0]
	}
	return oneOf + strings.Join(c.Properties, ", ")
}
