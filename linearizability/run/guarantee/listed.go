package guarantee

import (
	"slices"
	"sync"

	"purgelab/linearizability/run/faults"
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

// Listed reports whether the matrix lists property as an expected violation of s, a purge design
// with its settings. One violation under any class of faults is enough.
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

// standsFor reports whether the results in b can be reused for s, a purge design with settings that
// are not simulated under b's faults. Two conditions must hold. The faults are only process crashes
// or leader changes. And b tested the same settings as s, but with an fsync before every
// acknowledgement, which matters only in a power loss.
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
