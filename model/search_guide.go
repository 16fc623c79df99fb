package model

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// shown indexes what the replies of a history show of the executions that have no reply. It has two uses:
//
//   - signOf tells a guided pass which of them to try. It may rely on any rule, because a wrong sign only leaves the history
//     to a later pass.
//   - choices lists the values of Choice that they may have had. A new field of Choice needs its values there.
type shown struct {
	bare bool // see omittedFields
	// sightings has the places in which replies show the first message of each optional append, by the append's slot.
	sightings [][]sighting
	// unique says for each slot that its messages are stored at most once.
	unique []bool
	// occupied holds the positions whose message is known, and ends the highest end of each generation.
	occupied map[op.Position]bool
	ends     map[op.Generation]op.Offset
	// generations lists the keys of ends in order.
	generations []op.Generation
	// times has the timestamps that replies tie to a position without its payload. The positions have no incarnation.
	times map[op.Position][]op.Timestamp
	// asked lists the times from which optional polls read.
	asked []op.Timestamp
}

type sighting struct {
	at        op.Position // without an incarnation
	timestamp op.Timestamp
}

// sign is what a history shows of an optional execution in some state.
type sign uint8

const (
	unseen sign = iota
	suggested
	contradicted
)

func shownBy(h *searched) *shown {
	s := &shown{
		bare: h.bare, sightings: make([][]sighting, len(h.optional)), unique: make([]bool, len(h.optional)),
		occupied: map[op.Position]bool{}, ends: map[op.Generation]op.Offset{}, times: map[op.Position][]op.Timestamp{},
	}
	places := map[op.Payload][]payloadPlace{}
	for _, x := range h.optional {
		for i, payload := range x.request.Payloads {
			places[payload] = append(places[payload], payloadPlace{x.slot, op.Offset(i)})
		}
		if x.F == operation.Poll && x.request.Strategy == op.AtTimestamp {
			s.asked = append(s.asked, x.request.Timestamp)
		}
	}
	for _, x := range h.optional {
		s.unique[x.slot] = !h.reincarnated && !slices.ContainsFunc(x.request.Payloads, func(p op.Payload) bool { return len(places[p]) > 1 })
	}
	for i := 0; i < len(h.required) && len(h.optional) > 0; i++ {
		s.note(h.required[i], places)
	}
	slices.Sort(s.generations)
	return s
}

// payloadPlace is the index of a message in the optional append with the given slot.
type payloadPlace struct {
	slot  int
	index op.Offset
}

// note records what the reply of x shows.
func (s *shown) note(x *execution, places map[op.Payload][]payloadPlace) {
	r, at := x.reply, x.reply.Position
	messages := r.Records
	if x.F == operation.Append && r.Code == op.OK {
		for _, payload := range x.request.Payloads {
			messages = append(messages, op.Record{Payload: payload, Timestamp: r.Timestamp})
		}
	}
	end, known := s.ends[at.Generation]
	if !known {
		s.generations = append(s.generations, at.Generation)
	}
	s.ends[at.Generation] = max(end, r.End, at.Offset+op.Offset(max(len(messages), int(r.Count))))
	local := op.Position{Generation: at.Generation, Offset: at.Offset}
	switch {
	case x.F == operation.GetBookmark && r.Found:
		s.ends[at.Generation] = max(end, at.Offset+1)
	case x.F == operation.ListOffsets && x.request.Which == op.OffsetForTimestamp && r.Found:
		s.times[local] = append(s.times[local], r.Timestamp)
	case r.Code == op.Gone && x.request.Strategy == op.AtTimestamp:
		s.times[local] = append(s.times[local], x.request.Timestamp)
	}
	for _, m := range messages {
		for _, p := range places[m.Payload] {
			seen := sighting{op.Position{Generation: at.Generation, Offset: at.Offset - p.index}, m.Timestamp}
			if !slices.Contains(s.sightings[p.slot], seen) {
				s.sightings[p.slot] = append(s.sightings[p.slot], seen)
			}
			s.unique[p.slot] = s.unique[p.slot] && x.F != operation.Append
		}
		s.occupied[at] = true
		at.Offset++
	}
}

// endOf returns the end of a state as replies show it, without an incarnation.
func (s *shown) endOf(state *State) op.Position {
	if s.bare {
		return op.Position{Offset: state.End()}
	}
	return op.Position{Generation: state.generation, Offset: state.End()}
}

// signOf returns what the replies of the given incarnation show of an optional execution in a state.
func (s *shown) signOf(x *execution, state *State, in op.Incarnation) sign {
	if g := x.request.Intent; g != 0 {
		if g <= state.settled {
			return contradicted
		}
		if _, begun := s.ends[g]; begun {
			return suggested
		}
	}
	if x.F != operation.Append {
		return unseen
	}
	at, sightings := s.endOf(state), s.sightings[x.slot]
	switch {
	case slices.ContainsFunc(sightings, func(seen sighting) bool { return seen.at == at }):
		return suggested
	case len(sightings) > 0 && s.unique[x.slot]:
		return contradicted
	}
	if !s.bare {
		at.Incarnation = in
	}
	for range x.request.Payloads {
		if s.occupied[at] {
			return contradicted
		}
		at.Offset++
	}
	if at.Offset <= s.ends[at.Generation] { // some message fills this gap
		return suggested
	}
	return unseen
}

// noChoice lets Step take the lowest value that the contract allows.
var noChoice = []int64{0}

// choices returns the values of Placed.Open to try for an optional execution: the lowest possible one, and each that the
// history mentions in its connection. Any other has the same consequences as one of these.
func (s *shown) choices(x *execution, state *State, exhaustive bool) (values []int64) {
	switch {
	case x.F == operation.Append:
		return s.timestamps(x, state, exhaustive)
	case x.F != operation.Purge || x.request.Intent != 0 || x.reply != nil:
		return noChoice
	}
	for _, g := range s.generations {
		if g > state.settled+1 {
			values = append(values, int64(g))
		}
	}
	return append(values, 0)
}

func (s *shown) timestamps(x *execution, state *State, exhaustive bool) (values []int64) {
	add := func(t op.Timestamp) {
		if v := int64(max(t, state.latest)); !slices.Contains(values, v) {
			values = append(values, v)
		}
	}
	at := s.endOf(state)
	for _, seen := range s.sightings[x.slot] {
		if exhaustive || seen.at == at {
			add(seen.timestamp)
		}
	}
	if len(values) > 0 && (s.unique[x.slot] || !exhaustive) {
		return values
	}
	for range x.request.Payloads {
		for _, t := range s.times[at] {
			add(t)
		}
		at.Offset++
	}
	add(0)
	for i := 0; exhaustive && i < len(s.asked); i++ {
		add(s.asked[i])
	}
	return values
}
