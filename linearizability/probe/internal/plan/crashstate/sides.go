package crashstate

import (
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// raceSides lists what one client of a race can send. The topic has the messages m1 to m3, and its consumer has read
// two of them. No poll asks for more than those, because a broker may serve one in several reads of its log, and so
// return records from both before a removal and after a later append.
var raceSides = []string{
	"purge", "purge keep=1", "purge keep=1 subject=a", "purge at=m3", "purge subject=b", "purge key=consumer-1",
	"delete-records at=m3", "delete-records at=m3+1", "delete-message at=m2", "erase-message at=m3",
	"append new subject=b rollup=subject", "append new subject=b rollup=all",
	"recreate-topic", "read; recreate-topic",
	"delete-consumer key=consumer-1", "delete-consumer key=consumer-1; create-consumer key=consumer-1",
	"seek-consumer key=consumer-1 at=m1", "delete-bookmark key=consumer-1",

	"append new", "create-topic", "create-consumer key=consumer-1",
	"poll strategy=next key=consumer-1 max=1", "poll strategy=next key=consumer-1 max=1 auto_commit=true",
	"ack m2 key=consumer-1", "nak m2 key=consumer-1", "store-bookmark key=consumer-1 at=m3", "get-bookmark key=consumer-1",
	"poll strategy=offset at=m1 max=3", "poll strategy=last max=1", "poll strategy=first key=new max=1",
	"list-offsets which=earliest", "list-offsets which=latest", "count", "count key=consumer-1",
}

// side holds the steps of one client of a race. Only a side of one step can be held.
type side []script.Step

// sidesOf returns the sides that a topic supports.
func sidesOf(t *exhaustive.Topic) (sides []side) {
	for _, text := range raceSides {
		parsed, err := script.Parse("side", "purgelab script 1\nappend m1 m2 m3\n"+strings.ReplaceAll(text, ";", "\n"))
		if err != nil {
			panic(err)
		}
		s, profile := side(parsed.Steps[1:]), &t.Profile
		for i := range s {
			s[i].Line = 0
		}
		switch {
		case !supports(t, s...):
		case s.has(operation.RecreateTopic) && !profile.Has(operation.FeatureRecreateTopic): // adapter.Recreating takes no other client
		case s.has(operation.Settle, operation.Return) && profile.MaxPull == 1:
		case s[0].Ask.Keep != nil && !s[0].KeepsNewest() && !profile.LowersLimit: // it stands in for the purge that lowers the limit
		case s[0].At.Offset > 0 && profile.KeepsNewest:
		case s[0].Verb == operation.Append && !s[0].Removes():
			sides = append(sides, side{appendTo(t, 0, "new")})
		default:
			sides = append(sides, s)
		}
	}
	return sides
}

func (s side) has(verbs ...string) bool {
	return slices.ContainsFunc(s, func(step script.Step) bool { return slices.Contains(verbs, step.Verb) })
}

// removes reports whether the side removes messages, a topic, a consumer or a consumer's position.
func (s side) removes() bool {
	return slices.ContainsFunc(s, func(step script.Step) bool { return step.Removal() != "" })
}

// races reports whether the side makes a pair with a second one. On a topic whose limit is lowered, one of the two must
// do that. No message may arrive meanwhile, because the limit would remove another.
func (s side) races(second side, t *exhaustive.Topic) bool {
	if both := slices.Concat(s, second); t.Profile.LowersLimit {
		return s[0].KeepsNewest() != second[0].KeepsNewest() && !both.has(operation.Append, operation.CreateTopic, operation.RecreateTopic)
	}
	return (s.removes() || second.removes()) && !(s.has(operation.RecreateTopic) && second.has(operation.RecreateTopic))
}

// again returns the steps that append a message with a name, and then send the side's requests for that message. An ack
// and a nak need a delivery, and are left to the final reads.
func (s side) again(t *exhaustive.Topic, name op.Payload) []script.Step {
	steps := []script.Step{appendTo(t, 0, name)}
	for _, step := range s {
		if step.At.Message != "" {
			step.At.Message = name
		}
		if step.Verb == operation.Append {
			step.Ask.Payloads = []op.Payload{name + "_own"}
		}
		if step.Verb != operation.Settle && step.Verb != operation.Return {
			steps = append(steps, step)
		}
	}
	return append(steps, catchUp) // which also restores a deleted consumer
}

// related reports whether the second side works on what s does: the topic, the consumer or the messages.
func (s side) related(second side) bool {
	ofConsumer := func(s side) bool { return s[0].Ask.Key != "" && s[0].Ask.Key != operation.NewConsumer }
	switch {
	case !second[0].Writes(): // each trial reads anyway, unless its second side waits
		return s[0].Removes() && second[0].At.Message != ""
	case s.has(operation.RecreateTopic):
		return second.has(operation.CreateTopic, operation.Append, operation.StoreBookmark)
	}
	return second.has(operation.RecreateTopic) || ofConsumer(s) == ofConsumer(second) && !second.has(operation.CreateTopic)
}

// asSecond returns the side's steps with a message name of their own. If they may leave room for new messages, appends
// follow, which the first side must then not harm.
func (s side) asSecond(t *exhaustive.Topic) []script.Step {
	steps := slices.Clone(s)
	if s[0].Verb == operation.Append {
		steps[0].Ask.Payloads = []op.Payload{"second"}
	}
	switch {
	case t.Profile.LowersLimit:
	case s.has(operation.RecreateTopic): // the positions that the first side names exist again
		return append(steps, appendTo(t, 0, "fresh1"), appendTo(t, 1, "fresh2"), appendTo(t, 0, "fresh3"))
	case s.has(operation.CreateTopic) || s[0].Removes():
		return append(steps, appendTo(t, 0, "fresh"))
	}
	return steps
}

// appendTo returns the step that appends a message, with the nth subject if the topic has subjects or keys.
func appendTo(t *exhaustive.Topic, nth int, message op.Payload) script.Step {
	step := script.Step{Verb: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{message}}}
	if t.Profile.Has(adapter.MessageKeys) || t.Profile.Has(operation.FeatureSubjects) && nth > 0 {
		step.Ask.Subject = t.Profile.Subjects().Names[nth]
	}
	return step
}

// beforeRace returns the steps that give a topic the state that raceSides expects.
func beforeRace(t *exhaustive.Topic) []script.Step {
	steps := []script.Step{appendTo(t, 0, "m1"), appendTo(t, 1, "m2")}
	// If the race deletes the topic, this read may be the only evidence on it.
	first := script.Step{Verb: operation.Poll, Ask: operation.Ask{Strategy: op.AtOffset, Max: new(uint32(1))}}
	if first.At.Message = "m1"; supports(t, first) {
		steps = append(steps, first)
	}
	return append(append(steps, storePosition(t, []op.Payload{"m1", "m2"})...), appendTo(t, 0, "m3"))
}
