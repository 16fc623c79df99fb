package scenario

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/cmdline"
	"purgelab/linearizability/run/guarantee"
	"purgelab/traces/behaviours"
	"purgelab/traces/replay"
)

// Counterexample is a scenario made from a behaviour that violates a property.
type Counterexample struct {
	Name string // of the scenario
	Text string // of its file
	// Defect is the implementation's counterpart of the model's defect, or empty.
	Defect string
	// Difference is the first deviation of the defective replica from the behaviour, or nil.
	Difference *replay.Difference
	// Shows is set if the behaviour only demonstrates that a legal state is reachable.
	Shows bool
	// Limit is the violated property if the design cannot provide it even without a defect.
	Limit string
	// Calm is the result without the defect, and Red the result with it, or nil.
	Calm, Red *Result
}

// Reproduced reports whether the Go replica agrees with the TLA+ model on the counterexample. No run
// may be undecided, and the run with no defect enabled may have only expected violations. The rest
// depends on what the counterexample shows:
//
//   - An inherent limit of the design (c.Limit): the replica must take the same steps and violate
//     that property.
//   - A reachable legal state (c.Shows): the replica must take the same steps.
//   - A defect that the replica also has (c.Defect): enabling it must cause an unexpected violation.
//   - A defect that only the model has: the replica must deviate from the counterexample.
func (c *Counterexample) Reproduced() bool {
	switch {
	case c.Undecided() != "" || len(c.Calm.unlisted()) > 0:
		return false
	case c.Limit != "":
		return c.Difference == nil && c.Calm.violates(c.Limit)
	case c.Shows:
		return c.Difference == nil
	case c.Red == nil:
		return c.Difference != nil
	}
	return len(c.Red.unlisted()) > 0
}

// Undecided explains why one of the results has no verdict, or returns "".
func (c *Counterexample) Undecided() string {
	if c.Red != nil && c.Calm.Undecided == "" {
		return c.Red.Undecided
	}
	return c.Calm.Undecided
}

// subjects returns the keys under which to look up the scenario's expected violations in
// docs/guarantees.md. Those depend on whether clients send the generation with each offset or send
// plain offsets, so there is normally a key for each case. The second is omitted if the scenario
// consists of TLA+ actions and none of them uses a plain offset.
func (s *Scenario) subjects(way Way) (list []guarantee.Subject) {
	all := []string{"tagged", "bare"}
	if s.driven && !slices.ContainsFunc(s.Steps, func(x Step) bool { return replay.Bare(x.act) }) {
		all = all[:1]
	}
	for _, positions := range all {
		of := guarantee.Subject{
			Design: way.Design.String(), Variant: s.Variants.String(), Positions: positions,
			Messages: way.Policy.Messages.String(), Bookmarks: way.Policy.Bookmarks.String(),
		}
		if s.Replicas == 1 && !s.leaderShown() {
			of.Replicas = 1
		}
		list = append(list, of)
	}
	return list
}

// list fills in s.Listed, the properties that scenario s is expected to violate. A property is
// included if the run with no defect enabled violated it, and docs/guarantees.md says that the design
// may. If c demonstrates a defect, the given property, which is blamed on that defect, is excluded.
func (c *Counterexample) list(s *Scenario, property string) {
	for _, x := range c.Calm.Red {
		if (c.Defect == "" || x.Property != property) && slices.ContainsFunc(s.subjects(s.Ways()[0]), func(of guarantee.Subject) bool { return guarantee.Listed(of, x.Property) }) {
			s.Listed = append(s.Listed, x.Property)
		}
	}
	if i := slices.Index(s.Listed, c.Limit); i > 0 { // the first listed property must be violated
		s.Listed[0], s.Listed[i] = s.Listed[i], s.Listed[0]
	}
}

// inImplementation translates the name of a defect in the TLA+ specification into the name of the
// same defect in the Go replica, or "" if there is none. The names differ because the Go code
// shares defects between purge designs, and says "boundary" where the specification says "floor".
func inImplementation(name string) string {
	plain := strings.TrimPrefix(name, "reset-")
	for _, name := range []string{name, plain, strings.Replace(plain, "floor", "boundary", 1)} {
		if _, err := defect.Parse(name); err == nil {
			return name
		}
	}
	return ""
}

// These strings mark TLC models that only show that a legal state is reachable. In manifest.json, the
// description of such a model starts with "can be reached: ". The description of the scenario
// generated from it ends with ", and nothing is violated".
const (
	reached = "can be reached: "
	nothing = ", and nothing is violated"
)

// limited matches descriptions of the form "what ... cannot give: " in manifest.json, the list of TLC
// models. Such a model shows an inherent limit of a purge design: a guarantee that fails even without
// a defect.
var limited = regexp.MustCompile(`^what .* cannot give: `)

// FromCounterexample converts the TLC counterexample b, which violates property, into a scenario
// script and runs it on the Go replica. The other arguments describe the TLC model:
//
//   - name: the defect that the model enables or, if there is none, the model's name
//   - why: the model's description in manifest.json
func FromCounterexample(ctx context.Context, b *behaviours.Behaviour, name, property, why string) (*Counterexample, error) {
	c := &Counterexample{Name: "tlc-" + name}
	c.Defect = inImplementation(name)
	steps, policy, err := c.steps(b)
	if err != nil {
		return nil, err
	}
	file := c.Name + ".txt"
	says := "It never happens that " + why
	if what, ok := strings.CutPrefix(why, reached); ok {
		c.Shows = true
		says = "It happens that " + what + nothing
	}
	if limited.MatchString(why) {
		c.Limit = property
		says = "W" + why[1:]
	}
	command := cmdline.New("trace", "behaviours").Flag("model", b.Model).Flags("--counterexample")
	head := fmt.Sprintf("# %s\nscenario: %s\nsays: %s.\n"+
		"origin: TLC, %s violated\nreplicas: %d\ndesign: %s\n", command, c.Name, says, property, max(b.Replicas, 1), b.Design)
	if policy != (replica.Policy{}) {
		head += fmt.Sprintf("messages: %s\nbookmarks: %s\n", policy.Messages, policy.Bookmarks)
	}
	if v := replay.VariantsOf(b); v != (replica.Variants{}) {
		head += fmt.Sprintf("variant: %s\n", strings.ReplaceAll(v.String(), ",", " "))
	}
	answers := slices.Repeat([]string{"?"}, len(steps))
	s, err := Parse(file, head+"\n"+render(steps, answers, answers))
	if err != nil {
		return nil, err
	}
	c.Calm = Play(ctx, s, s.Ways()[0], false)
	c.list(s, property)
	if len(s.Listed) > 0 {
		head = strings.Replace(head, nothing, nothing+" but what the design cannot give", 1)
		head += fmt.Sprintf("listed: %s\n", strings.Join(s.Listed, " "))
	}
	answers, wrong := c.Calm.Answers, c.Calm.Answers
	if c.Defect != "" {
		s.Defect = c.Defect
		c.Red = Play(ctx, s, s.Ways()[0], true)
		wrong = c.Red.Answers
	}
	for i, x := range steps {
		if c.Difference == nil && x.want != "" && x.want != wrong[i] {
			c.Difference = &replay.Difference{Behaviour: b.Number, Act: x.act, Action: string(b.Acts[x.act].Action), Field: x.text, Want: x.want, Got: wrong[i]}
		}
	}
	if c.Red != nil {
		if c.Reproduced() {
			violated := c.Red.unlisted()[0].Property
			if c.Red.violates(property) {
				violated = property
			}
			head += fmt.Sprintf("defect: %s\nred: %s\n", c.Defect, violated)
		} else {
			wrong = answers
		}
	}
	c.Text = head + "\n" + render(steps, answers, wrong)
	return c, nil
}

// A draftStep is a step of the scenario being generated.
type draftStep struct {
	text   string
	silent bool   // the step has no answer
	want   string // the answer that the behaviour requires, if any
	act    int    // the index of the action that requires it
}

// steps converts the TLC behaviour b into lines of a scenario script, and returns the durability
// policy to run them under.
//
// Unless b comes from the client-level specification (Contract.tla), the conversion works by
// replaying b on the Go replica. The first point at which the replica deviates is stored in
// c.Difference.
func (c *Counterexample) steps(b *behaviours.Behaviour) (steps []draftStep, policy replica.Policy, err error) {
	if b.OfContract() { // the replicated policy permits every loss that the contract allows
		steps, err = stepsOfContract(b)
		return steps, replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}, err
	}
	on, err := defect.Parse(c.Defect)
	if err != nil {
		return nil, policy, err
	}
	follow := replay.Follow
	if b.Replicas > 0 {
		follow = replay.FollowGroup
	}
	var actions []string
	actions, c.Difference, err = follow(b, on)
	for _, x := range actions {
		steps = append(steps, draftStep{text: "take " + x})
	}
	return steps, replay.PolicyOf(b), err
}

// render formats steps as lines of a scenario file. answers[i] is the expected output of step i, and
// wrong[i] is its output with the defect enabled. If they differ, wrong[i] follows on a line that
// begins with "!!".
func render(steps []draftStep, answers, wrong []string) string {
	width := 0
	for _, x := range steps {
		if len(x.text) <= 45 && !x.silent {
			width = max(width, len(x.text))
		}
	}
	var out strings.Builder
	for i, x := range steps {
		if x.silent {
			fmt.Fprintln(&out, x.text)
			continue
		}
		fmt.Fprintf(&out, "%-*s -> %s\n", width, x.text, answers[i])
		if wrong[i] != answers[i] {
			fmt.Fprintf(&out, "!! %s\n", wrong[i])
		}
	}
	return out.String()
}
