package shortscript

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"

	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// trait is one thing that a step does, such as "a purge by subject removes the newest message and leaves
// others". A broker is likely to run the same code for two steps with the same traits.
type trait struct {
	detail detail
	text   string
}

// detail says how finely a trait tells steps apart.
type detail int

const (
	coarse detail = iota // the kind of request, and what it does
	medium               // also the state that it meets, or the request before it
	fine                 // the exact messages, or the two requests before it
	details
)

// traits describes the last step of a script. client is the state after that step.
func (s *Space) traits(script *Script, client *state) (all []trait) {
	add := func(d detail, parts ...any) { all = append(all, trait{d, fmt.Sprintln(parts...)}) }
	last, place, before := script.kind(), script.step.Place, script.previous
	add(coarse, last, place, script.idle)
	if before.previous != nil && !before.idle {
		add(medium, "after", before.kind(), last, script.idle)
	}
	if s.theme != Storage && before.previous != nil && before.previous.previous != nil {
		add(fine, before.previous.kind(), before.kind(), last, script.stored == 0)
	}
	if script.idle {
		return all
	}
	add(fine, last, client.appended, before.stored, script.stored, len(client.held))
	removed, left := before.stored&^script.stored, script.stored
	if !isPurge(script.step) || removed == 0 {
		add(medium, "meets", last, place, client.purges > 0, left == 0, len(client.held) > 0, client.passed != 0)
		return all
	}
	several := bits.OnesCount32(removed) > 1
	if s.theme != Lifecycle {
		oldest, newest := removed&lowest(before.stored) != 0, bits.Len32(removed) == bits.Len32(before.stored)
		add(coarse, "removes", last, oldest, newest, left == 0, several)
		had, has := holes(before.stored, client.appended), holes(left, client.appended)
		add(medium, "removes", last, place, oldest, newest, left == 0, had != 0, has != 0)
		if had&^has != 0 && had&has != 0 && script.step.Ask.Subject == "" {
			// A cut of the whole topic passes one hole and stops before another, so the broker must forget only some.
			add(coarse, "between holes", last, place)
		}
	}
	if s.theme == Storage {
		return all
	}
	// fate says whether the step removes some of the given messages, and whether it leaves some.
	fate := func(set uint32) [2]bool { return [2]bool{set&removed != 0, set&left != 0} }
	held := setOf(client.held...)
	add(coarse, "held", last, fate(held), bits.OnesCount32(held&removed) > 1)
	add(coarse, "passed", last, fate(client.passed))
	add(coarse, "returned", fate(client.returned), fate(client.redelivered))
	add(medium, "consumer", last, fate(held), fate(client.passed), fate(client.returned), fate(client.redelivered), several)
	return all
}

// kind names the last step of a script without its values.
func (s *Script) kind() string {
	if s.kindName != "" {
		return s.kindName
	}
	arguments := s.step.Ask.Arguments()
	if s.step.F == operation.Append {
		arguments &= operation.FieldRollup
	}
	s.kindName = s.step.F + "(" + arguments.String() + ")"
	return s.kindName
}

// visibleTraits returns the traits of a script's steps from its last removal on. A removal may destroy the
// evidence of what an earlier step did wrong.
func (s *Script) visibleTraits() (all []trait) {
	for _, prefix := range slices.Backward(s.prefixes()) {
		all = append(all, prefix.traits...)
		if f := prefix.step.F; !prefix.idle && isPurge(prefix.step) || f == operation.RecreateTopic || f == operation.DeleteConsumer {
			break
		}
	}
	return all
}

// setOf returns a set of messages, in which bit n stands for the message mn.
func setOf(names ...op.Payload) (set uint32) {
	for _, name := range names {
		n, _ := strconv.Atoi(string(name[1:])) // newMessages names every message so
		set |= 1 << n
	}
	return set
}

func storedSet(c problem.Contents) (set uint32) {
	for _, m := range c.Stored {
		set |= setOf(m.Payload)
	}
	return set
}

func lowest(set uint32) uint32 { return set & -set }

// holes returns the messages that are missing from a set although they are newer than its oldest.
func holes(stored uint32, appended int) uint32 {
	if stored == 0 {
		return 0
	}
	return (1<<(appended+1) - lowest(stored)) &^ stored
}
