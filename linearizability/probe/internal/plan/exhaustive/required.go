package exhaustive

import (
	"fmt"
	"slices"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/operation"
)

// The required scripts precede all others, and those without faults come first.
const undisturbedRank, transferRank, requiredRank = -3, -2, -1

// requiredShare is the share of Options.Topics up to which other scripts join a batch of required ones. They share
// its faults, but must not delay it for long.
const requiredShare = 3

// requirement is a script without which a search cannot pass.
type requirement struct {
	description string
	decided     bool
	// ofCompaction is set for a script of that theme.
	ofCompaction bool
}

// Missing describes the required scripts of the plan's shard that are not decided, as in "faults: purge keep with kill".
func (p *Plan) Missing() (descriptions []string) {
	for _, r := range p.required {
		if !r.decided {
			descriptions = append(descriptions, r.description)
		}
	}
	return descriptions
}

// RequiredLeft reports whether Next has yet to hand out a required script.
func (p *Plan) RequiredLeft() bool {
	return p.issued < len(p.protocol) || p.requiredCompaction() != nil || p.hasRequiredLanes()
}

func (p *Plan) hasRequiredLanes() bool {
	return slices.ContainsFunc(p.lanes, func(l *lane) bool {
		return slices.ContainsFunc(l.queues, func(q *queue) bool { return q.required() && q.open() })
	})
}

// Requires reports whether a pass needs a case.
func (p *Plan) Requires(c *Case) bool { return c.requirement != nil }

// addRequired moves the required scripts to the front of their lanes. A time limit can end a search anywhere, so a pass is
// worth only as much as these scripts, and Options.Steps does not bound them:
//
//   - Each theme has each of its kinds of removal with each of its patterns of faults, and every refusal is provoked once.
//   - With at most one fault, each other kind of request also precedes a removal, and follows one.
//   - The theme Storage has its scripts under each shape, and each kind of removal on backlogs and at each end of the log.
//
// In the other themes, a shape contributes only the requests that the default topic lacks. A broker that starts slowly
// gets two faults only in the theme Storage.
func (p *Plan) addRequired() {
	covered := map[string]bool{}
	for _, l := range p.lanes {
		isShape, isStorage := l.topic.shape > 0, l.theme == shortscript.Storage
		if l.pattern.long && (isShape || p.SlowStart) || isShape && !isStorage && !l.addsRequests() {
			continue
		}
		examples := l.space.Examples(MaxSteps)
		if (!isShape || isStorage) && !l.pattern.long && l.theme != shortscript.Transfer {
			examples = append(examples, l.space.Neighbours()...)
		}
		if !isShape && isStorage {
			examples = append(examples, l.space.RemovalExamples()...)
		}
		l.require(novel, examples, covered)
		if !isShape && isStorage {
			l.require(extra, l.space.BacklogExamples(), covered)
		}
	}
}

// addsRequests reports whether the lane's shape has a feature that the plain topics lack, and takes the faults.
func (l *lane) addsRequests() bool {
	isNew := func(f operation.Feature) bool {
		return !l.plan.Default.Profile.Has(f) && !l.plan.Lifecycle.Profile.Has(f)
	}
	return !l.topic.Faultless && slices.ContainsFunc(l.topic.Profile.Features, isNew)
}

// require adds a queue of required scripts. It leaves out the examples that another lane has covered.
func (l *lane) require(kind queueKind, examples []shortscript.Example, covered map[string]bool) {
	var scripts []placed
	for _, e := range examples {
		description := fmt.Sprintf("%s: %s%s", l.theme, e.Name, l.pattern.describe())
		if l.topic.shape > 0 && l.theme == shortscript.Storage {
			description += " under " + l.describeTopic()
		}
		goal := description
		if e.Refused {
			goal = e.Name
		}
		spans := l.pattern.spans(e.Steps())
		if covered[goal] || len(spans) == 0 {
			continue
		}
		covered[goal] = true
		for _, s := range l.placeAt(e.Script, spans[len(spans)-1]) { // the fault follows or surrounds the last request
			if !l.isRequired(s) {
				s.requirement = &requirement{description: description}
				scripts, l.required = append(scripts, s), append(l.required, s)
				l.plan.required = append(l.plan.required, s.requirement)
			}
		}
	}
	if scripts == nil {
		return
	}
	rank := float64(requiredRank)
	if len(l.pattern.faults()) == 0 {
		rank = undisturbedRank
	} else if l.theme == shortscript.Transfer {
		rank = transferRank
	}
	q := l.add(kind, pace{delay: rank}, 0, true, true, nil)
	q.shortest, q.list = 1, func() []placed { return slices.Clone(scripts) }
}

// isRequired reports whether the queue of required scripts has s, so that no other queue needs to.
func (l *lane) isRequired(s placed) bool {
	return slices.ContainsFunc(l.required, func(r placed) bool { return r.hash == s.hash && r.span == s.span })
}
