package guarantee

import (
	"slices"
	"sync"

	"purgelab/linearizability/faults"
)

// Known returns the guarantee matrix that is embedded in the program.
var Known = sync.OnceValue(func() *Matrix {
	m, err := Decode(data)
	if err != nil {
		panic(err) // the file is part of the program, and a test reads it
	}
	return m
})

// Listed reports whether the embedded guarantee matrix expects configuration s to violate a
// property under any class of faults.
func Listed(s Subject, property string) bool { return Known().Listed(s, property) }

// Listed reports whether configuration s violates a property under any class of faults.
func (m *Matrix) Listed(s Subject, property string) bool {
	for _, b := range m.Blocks {
		if b.Subject != s && !standsFor(b, s) || !slices.Contains(s.Properties(), property) {
			continue
		}
		if c := m.Cell(b, property); c.Violated() {
			return true
		}
	}
	return false
}

// standsFor reports whether the results in b also apply to configuration s, which is not simulated
// under b's fault class. They do if the faults are only process crashes or leader changes, and b's
// configuration differs from s only in that it fsyncs every write before acknowledging it. Without
// a power loss, that makes no difference.
func standsFor(b *Block, s Subject) bool {
	ofProcesses := b.Class == faults.LeaderChange || b.Class == faults.OneProcess
	return ofProcesses && b.Subject == s.family() && Unasked(s, b.Class) != "" && Unasked(b.Subject, b.Class) == ""
}

// Unlisted returns those of the properties that configuration s is not expected to violate.
func Unlisted(s Subject, properties []string) []string {
	var out []string
	for _, p := range properties {
		if !Listed(s, p) {
			out = append(out, p)
		}
	}
	return out
}
