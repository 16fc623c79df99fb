package shortscript

import (
	"fmt"
	"math/bits"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// OutageSteps is the length of the longest scripts that OutageTiers sorts.
const OutageSteps = 4

// Outage divides a script into three phases. A follower stops before the step with the index From, and the other nodes
// take a snapshot before the step To. The follower returns after the last step.
type Outage struct{ From, To int }

func (o Outage) phase(step int) int {
	switch {
	case step < o.From:
		return 0
	case step < o.To:
		return 1
	}
	return 2
}

// Outages returns each outage in which the snapshot covers a step that the follower has missed. An ack has the phase of
// every pull before it, because a delivery may end with its connection.
func Outages(steps []Step) (outages []Outage) {
	pull, ack := slices.IndexFunc(steps, func(s Step) bool { return s.F == operation.Poll }), -1
	for i, step := range steps {
		if isAck(step) {
			ack = i
		}
	}
	for from := range steps {
		for to := from + 1; to <= len(steps); to++ {
			if o := (Outage{from, to}); ack < 0 || o.phase(pull) == o.phase(ack) {
				outages = append(outages, o)
			}
		}
	}
	return outages
}

// Divided is a script with one of its outages.
type Divided struct {
	*Script
	Outage
}

// OutageTiers sorts the scripts of up to n steps, with each of their outages, by what they add. The first tier has
// each kind of request, and each pair of them, in each phase, and each way in which the follower's messages can differ
// from the others'. The second has each combination of the two, and the third the rest.
func (s *Space) OutageTiers(n int) [][]Divided {
	if s.outageTiers[n] != nil {
		return s.outageTiers[n]
	}
	var all []division
	for length := 1; length <= min(n, OutageSteps); length++ {
		for _, script := range s.Scripts(length) {
			for _, o := range Outages(script.Steps()) {
				all = append(all, s.describe(Divided{script, o}))
			}
		}
	}
	slices.SortStableFunc(all, func(a, b division) int { return b.merit - a.merit })
	tiers, covered := make([][]Divided, details), map[trait]bool{}
	for _, d := range all {
		tier := fine
		if addAll(covered, d.combination) {
			tier = medium
		}
		if addAll(covered, d.traits...) {
			tier = coarse
		}
		tiers[tier] = append(tiers[tier], d.Divided)
	}
	s.outageTiers[n] = tiers
	return tiers
}

// division describes what a follower must do to catch up.
type division struct {
	Divided
	traits      []trait
	combination trait
	// merit is higher if the script concerns both the messages that the follower has and those that it must fetch.
	merit int
}

func (s *Space) describe(d Divided) division {
	var appended, removed [3]uint32 // by phase
	var requests, outline []string
	for i, prefix := range d.prefixes() {
		phase, step := d.phase(i), prefix.step
		removed[phase] |= prefix.previous.stored &^ prefix.stored
		if step.F == operation.Append {
			appended[phase] |= setOf(step.Ask.Payloads...)
			if !isPurge(step) {
				continue
			}
		}
		request := fmt.Sprint(prefix.kind(), phase)
		if requests = append(requests, request); s.theme == ConsumerTransfer && isPurge(step) {
			request = fmt.Sprint("removal", phase) // the theme Transfer tells their kinds apart
		}
		outline = append(outline, request)
	}
	// origins returns the set of the phases in which some messages were appended.
	origins := func(messages uint32) (phases uint8) {
		for phase, set := range appended {
			if set&messages != 0 {
				phases |= 1 << phase
			}
		}
		return phases
	}
	gaps := holes(d.stored, bits.Len32(d.stored)-1)
	difference := fmt.Sprint(origins(removed[1]), origins(removed[2]), origins(d.stored), origins(gaps))
	v := division{Divided: d, combination: trait{medium, fmt.Sprint(requests, difference)}}
	if len(outline) <= 2 {
		v.traits = append(v.traits, trait{coarse, fmt.Sprint(outline)})
	}
	if len(outline) <= 1 && s.theme == Transfer {
		v.traits = append(v.traits, trait{coarse, difference})
	}
	const inSnapshot = 1<<0 | 1<<1
	v.merit = 2*bits.OnesCount8(origins(removed[1]|removed[2])&inSnapshot) + bits.OnesCount8(origins(d.stored)&inSnapshot)
	if s.theme == ConsumerTransfer { // only the remaining messages show where a consumer is
		v.merit = bits.OnesCount32(d.stored)
	}
	return v
}

// Messages returns the messages that the script appends to its last topic, and those of them that remain stored.
func (s *Script) Messages() (appended, stored []op.Payload) {
	for _, step := range s.Steps() {
		switch step.F {
		case operation.Append:
			appended = append(appended, step.Ask.Payloads...)
		case operation.RecreateTopic:
			appended = nil
		}
	}
	return appended, slices.DeleteFunc(slices.Clone(appended), func(m op.Payload) bool { return setOf(m)&s.stored == 0 })
}
