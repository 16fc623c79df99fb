package exhaustive

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/internal/shortscript"
)

// Scope says which scripts of a theme have been decided.
type Scope struct {
	Theme string `json:"theme"`
	// Steps is the greatest length up to which all scripts have been decided. Faults, pauses and the
	// probe's own reads do not count as steps.
	Steps int `json:"steps"`
	// NextShare is the share of the scripts with one more step that have been decided.
	NextShare float64 `json:"next_share"`
	// NovelSteps is the greatest length up to which all novel scripts have been decided. Those reach a state
	// or a sequence of requests that no earlier script has.
	NovelSteps int `json:"novel_steps,omitempty"`
	// Scripts counts the decided scripts of any length.
	Scripts int `json:"scripts"`
	// Remaining describes the scripts with one request that have not been decided, if there are any.
	Remaining string `json:"remaining,omitempty"`
	// Calls is set if the faults are at file system calls. Scripts then counts those whose calls are known.
	Calls *CallScope `json:"calls,omitempty"`
}

// Scopes returns the scope of each theme that has scripts for the broker.
func (p *Plan) Scopes() (scopes []Scope) {
	if len(p.protocol) > 0 {
		scopes = append(scopes, p.protocolScope())
	}
	for _, theme := range shortscript.Themes {
		lanes := slices.DeleteFunc(slices.Clone(p.lanes), func(l *lane) bool { return l.theme != theme })
		if len(lanes) > 0 {
			scopes = append(scopes, p.scope(lanes))
		}
	}
	if len(p.compaction) > 0 {
		scopes = append(scopes, p.compactionScope())
	}
	return scopes
}

func (p *Plan) scope(lanes []*lane) Scope {
	s := Scope{Theme: string(lanes[0].theme), Remaining: describeRemaining(lanes)}
	for _, l := range lanes {
		s.Scripts += l.extras
		for _, decided := range l.decided {
			s.Scripts += decided
		}
	}
	for n, complete := 1, true; n <= p.Steps; n++ {
		if open := func(l *lane) bool { return !l.hasDecidedNovel(n) }; s.NovelSteps == n-1 && !slices.ContainsFunc(lanes, open) && n <= shortscript.NovelSteps(lanes[0].theme) {
			s.NovelSteps = n
		}
		decided, total := 0, 0
		for _, l := range lanes {
			decided += l.decided[n]
			if complete {
				total += l.count(n)
			}
		}
		if complete && decided == total {
			s.Steps = n
		} else if complete {
			s.NextShare, complete = float64(decided)/float64(total), false
		}
	}
	return s
}

// describeRemaining counts the undecided scripts with one request, and names the settings of their topics.
func describeRemaining(lanes []*lane) string {
	const mostNamed = 4
	remaining, total, topics := 0, 0, []string{}
	for _, l := range lanes {
		total += l.count(1)
		remaining += l.count(1) - l.decided[1]
		if name := l.describeTopic(); l.decided[1] < l.count(1) && !slices.Contains(topics, name) {
			topics = append(topics, name)
		}
	}
	if remaining == 0 {
		return ""
	}
	if len(topics) > mostNamed {
		topics = append(topics[:mostNamed], fmt.Sprintf("and %d more", len(topics)-mostNamed))
	}
	return fmt.Sprintf("%d of the %d scripts with 1 request, under %s", remaining, total, strings.Join(topics, "; "))
}

// describeTopic returns the settings in which the lane's topic differs from the default one.
func (l *lane) describeTopic() string {
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(l.topic.Settings)) {
		if value := l.topic.Settings[name]; value != l.plan.Default.Settings[name] {
			settings = append(settings, name+"="+value)
		}
	}
	return cmp.Or(strings.Join(settings, " "), "the default settings")
}
