package shortscript

import (
	"fmt"
	"slices"
	"strconv"

	"purgelab/model/operation"
)

// node is a state of the model and the client. Many sequences lead to the same one, and have the same continuations,
// so the model executes those only once.
type node struct {
	// client has neither the model's contents nor its operations.
	client *state
	// outline is equal for nodes that differ only in what the client has counted.
	outline string
	// next holds the steps that continue a sequence, once expanded is set.
	next     []*edge
	expanded bool
}

// edge is one step from a node. Its target is nil until a sequence has needed it.
type edge struct {
	step Step
	// reply is the answer that the model accepts, or nil if the broker refuses the step.
	reply *operation.Answer
	// idle is set if the step changes nothing.
	idle bool
	// stored and hash describe the model's state after the step; see storedSet and Contents.Hash.
	stored uint32
	hash   uint64
	// kindName is the result of kind, once that has been called.
	kindName string
	target   *node
}

// nodeKey identifies a node.
type nodeKey struct {
	outline                           string
	passed                            uint32
	appended, purges, lifecycle, idle int
	anchored                          bool
}

// extensions returns the sequences that continue a script by one step.
func (s *Space) extensions(script *Script) []*Script {
	from := s.nodeAfter(script)
	if !from.expanded {
		from.next, from.expanded = s.edges(script), true
	}
	longer := make([]*Script, len(from.next))
	for i, e := range from.next {
		longer[i] = &Script{previous: script, edge: e, path: script.path + string(rune(i))}
	}
	return longer
}

// edges executes each step that can follow a script.
func (s *Space) edges(script *Script) (edges []*edge) {
	type effect struct {
		f, subject string
		arguments  operation.Fields
		place      Place
		state      uint64
	}
	at, seen := s.stateAfter(script), map[effect]bool{}
	for _, step := range s.candidates(at) {
		reply, after := at.execute(step)
		if reply != nil {
			step.Delivered = len(reply.Records)
		}
		next := &edge{step: step, reply: reply, idle: !after.Changed && at.observable(step), stored: storedSet(after), hash: after.Hash}
		e := effect{step.F, step.Ask.Subject, step.Ask.Arguments(), step.Place, after.Hash}
		if seen[e] && step.F != operation.Append && !isAck(step) || !s.permits(at, next) {
			continue
		}
		seen[e], edges = true, append(edges, next)
	}
	return edges
}

// nodeAfter returns the node to which a script leads.
func (s *Space) nodeAfter(script *Script) *node {
	switch {
	case script.target != nil:
	case script.previous == nil:
		script.target = &node{client: &state{Space: s}}
	default:
		c := *s.nodeAfter(script.previous).client
		c.messages, c.held = slices.Clip(c.messages), slices.Clone(c.held)
		c.remember(script)
		key := nodeKey{c.outline(script.hash), c.passed, c.appended, c.purges, c.lifecycle, c.idle, c.anchored}
		if s.nodes[key] == nil {
			s.nodes[key] = &node{client: new(c), outline: key.outline}
		}
		script.target = s.nodes[key]
	}
	return script.target
}

// outline returns the value of node.outline, given the hash of the model's state.
func (at *state) outline(hash uint64) string {
	b := fmt.Append(make([]byte, 0, 128), hash, at.returned, at.redelivered, at.deleted, at.purgedNothing)
	for _, m := range at.messages {
		b = append(append(strconv.AppendInt(append(b, ' '), m.Offset, 10), m.Payload...), m.subject...)
	}
	for _, m := range at.held {
		b = append(append(b, ','), m...)
	}
	return string(b)
}
