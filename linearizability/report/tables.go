package report

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// This file has the helpers with which the template lays out its tables.

// class is the CSS class of a verdict. An unknown verdict is undecided.
func class(verdict string) string {
	switch verdict {
	case Pass, Fail:
		return verdict
	case Listed:
		return "listed"
	}
	return Undecided
}

// Label returns the text shown for a verdict. An unknown verdict is undecided.
func Label(verdict string) string {
	if verdict == Listed {
		return "expected violation"
	}
	return class(verdict)
}

// share returns the length of the bar for count n in a bar chart, as a percentage of the longest bar.
func share(n int, all []Counter) int {
	most := 1
	for _, c := range all {
		most = max(most, c.N)
	}
	return max(n*100/most, min(n, 1))
}

// groups partitions the report's counts of faults and other events by their Group field. Each group
// is drawn as one bar chart. Groups are in order of first appearance.
func groups(all []Counter) [][]Counter {
	var out [][]Counter
	for _, c := range all {
		i := 0
		for i < len(out) && out[i][0].Group != c.Group {
			i++
		}
		if i == len(out) {
			out = append(out, nil)
		}
		out[i] = append(out[i], c)
	}
	return out
}

// layer is a group of checks that one summary tile of the page shows.
type layer struct {
	Name                 string
	Pass, Bad, Undecided int
	Listed               int
}

// Verdict returns the worst verdict among the checks of one verification layer, such as model
// checking or simulation.
func (l layer) Verdict() string {
	switch {
	case l.Bad > 0:
		return Fail
	case l.Undecided > 0 || l.Pass+l.Listed == 0:
		return Undecided
	}
	return Pass
}

// Words summarizes the verdicts of one verification layer's checks as text, such as "1 fail · 27
// pass".
func (l layer) Words() string {
	var parts []string
	for _, p := range []struct {
		n    int
		word string
	}{{l.Bad, "fail"}, {l.Undecided, "undecided"}, {l.Pass, "pass"}, {l.Listed, "with expected violations"}} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%s %s", humanize.Comma(int64(p.n)), p.word))
		}
	}
	return strings.Join(parts, " · ")
}

// layers counts the verdicts of the checks by verification layer, such as model checking or
// simulation, for the summary at the top of the HTML report. Layers are in order of first appearance.
func layers(checks []Check) []layer {
	var out []layer
	for _, c := range checks {
		i := 0
		for i < len(out) && out[i].Name != c.Layer {
			i++
		}
		if i == len(out) {
			out = append(out, layer{Name: c.Layer})
		}
		switch c.Verdict {
		case Pass:
			out[i].Pass++
		case Fail:
			out[i].Bad++
		case Listed:
			out[i].Listed++
		default:
			out[i].Undecided++
		}
	}
	return out
}
