package scenario

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/faultfs"
	"purgelab/internal/spelling"
	"purgelab/internal/textfile"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/invariant"
	"purgelab/traces/behaviours"
)

// The names of the fields in the header of a scenario file.
var (
	requiredFields = []string{"scenario", "says", "design"}
	headerFields   = []string{
		"scenario", "says", "origin", "replicas", "partitions", "design", "variant", "messages", "bookmarks",
		"defect", "red", "listed", "causes", "refuses", "checkpoint", "segment", "journal", "compact", "slack", textfile.VersionField,
	}
)

var lineEndings = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Parse parses a scenario. Its errors are of type *Error.
func Parse(file, text string) (*Scenario, error) {
	s := &Scenario{File: file, Replicas: 3, Partitions: 1, Checkpoint: 1000, Segment: 4096, Journal: 4096}
	var messages, bookmarks []replica.Durability
	inSteps := false
	seen := map[string]bool{}
	text = lineEndings.Replace(strings.TrimPrefix(text, textfile.BOM))
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, l := range lines {
		r := &reader{file: file, line: i + 1, text: l}
		t := strings.TrimSpace(l)
		var err error
		switch {
		case strings.HasPrefix(t, "#"):
		case t == "":
			inSteps = inSteps || len(seen) > 0
		case !inSteps || len(s.Steps) == 0 && continuesHeader(l, seen):
			err = s.header(r, seen, map[string]*[]replica.Durability{"messages": &messages, "bookmarks": &bookmarks})
		case strings.HasPrefix(t, "!!"):
			err = s.wrong(r, strings.TrimSpace(t[2:]))
		case strings.HasPrefix(t, "~~"):
			err = s.seen(r, strings.TrimSpace(t[2:]))
		default:
			err = s.step(r)
		}
		if i == len(lines)-1 && !strings.HasSuffix(text, "\n") {
			err = s.checkUnterminated(r, err)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, m := range orPersisted(messages) {
		for _, b := range orPersisted(bookmarks) {
			s.Policies = append(s.Policies, replica.Policy{Messages: m, Bookmarks: b})
		}
	}
	end := &reader{file: file, line: len(lines), text: lines[len(lines)-1]}
	for _, name := range requiredFields {
		if !seen[name] {
			return nil, end.bad(1, "the header is missing %q", name+":")
		}
	}
	switch {
	case s.powers && len(s.Designs) > 1 && slices.Contains(s.Designs, replica.ResetRecord) && slices.ContainsFunc(s.Policies, func(p replica.Policy) bool { return p != replica.Policy{} }):
		return nil, end.bad(1, "a replicated policy with power-loss needs a separate file for reset-record, which restarts op numbers where the other designs start a new incarnation")
	case slices.ContainsFunc(s.Steps, func(x Step) bool { return x.verb == "trials" }) && (s.damages || slices.ContainsFunc(s.Ways(), func(w Way) bool { return host.Volatile(w.Design, w.Policy) })):
		return nil, end.bad(1, "trials cannot be combined with damage to a disk, or with reset-record under a replicated policy")
	case s.recreate > 0 && slices.ContainsFunc(s.Ways(), s.mayLoseWrites):
		return nil, end.bad(1, "recreate requires persisted messages and bookmarks, and no replace-disk step")
	case s.replaces && slices.Contains(s.Designs, replica.ResetRecord):
		return nil, end.bad(1, "replace-disk is not supported by design reset-record")
	case s.Variants != (replica.Variants{}) && (len(s.Designs) != 1 || s.Variants.Check(s.Designs[0]) != nil):
		return nil, end.bad(1, "variant %s requires a single design: ordered for in-place, and reset-record for the others", s.Variants)
	case s.driven && s.Variants.InPlace:
		return nil, end.bad(1, "take is not supported by variant in-place")
	case slices.ContainsFunc(s.Refuses, func(id int) bool { return id > s.Replicas }):
		return nil, end.bad(1, "refuses: replicas must be r1 to r%d", s.Replicas)
	case s.driven && (slices.ContainsFunc(s.Steps, func(x Step) bool { return x.act == nil }) || s.Replicas == 5 || s.Partitions != 1 || len(s.Ways()) != 1 || s.Replicas == 1 && s.Policies[0] != replica.Policy{} && s.Designs[0] != replica.ResetRecord || s.Variants != replica.Variants{} && s.Replicas > 1):
		return nil, end.bad(1, "take cannot be mixed with other steps, and requires one partition, one design, one policy and 1 or 3 replicas; a variant requires 1 replica, and 1 replica requires persisted policies unless the design is reset-record")
	case len(s.Steps) == 0:
		return nil, end.bad(1, "the scenario has no steps")
	case (s.Defect == "") != (s.Red == ""):
		return nil, end.bad(1, "the header must have both \"defect:\" and \"red:\", or neither")
	}
	return s, nil
}

// continuesHeader reports whether a line that follows a blank line in a scenario file still belongs
// to the file's header. Header fields and client requests both have the form "name: value". For
// example, "journal: append a" is a request by a client named journal, although journal is also a
// header field.
func continuesHeader(line string, seen map[string]bool) bool {
	name, value, _ := strings.Cut(line, ":")
	words := strings.Fields(value)
	if !slices.Contains(headerFields, name) || len(words) == 0 {
		return false
	}
	_, isVerb := verbs[words[0]]
	return !isVerb || slices.Contains(requiredFields, name) && !seen[name]
}

// checkUnterminated handles a scenario file whose last line has no newline, and so may be truncated.
// err is the result of parsing that line. The line's expected reply is also checked for syntax, so
// that truncation is reported as bad input instead of a failed test. Parse errors get a note about
// the missing newline.
func (s *Scenario) checkUnterminated(r *reader, err error) error {
	if err == nil && len(s.Steps) > 0 {
		if step := &s.Steps[len(s.Steps)-1]; step.Line == r.line && step.asks && step.Want != AnyAnswer {
			err = s.checkAnswer(r, strings.LastIndex(r.text, step.Want)+1, step, step.Want)
		}
	}
	if mistake, ok := errors.AsType[*Error](err); ok {
		mistake.Text += " (the last line has no newline: the file may be cut off)"
	}
	return err
}

func orPersisted(list []replica.Durability) []replica.Durability {
	if len(list) == 0 {
		return []replica.Durability{replica.Persisted}
	}
	return list
}

// header parses one header line of a scenario file, of the form "name: value". If the line lists
// durability policies, it appends them to policies[name].
func (s *Scenario) header(r *reader, seen map[string]bool, policies map[string]*[]replica.Durability) error {
	name, value, ok := strings.Cut(r.text, ":")
	at := len(name) + 2
	for at <= len(r.text) && r.text[at-1] == ' ' {
		at++
	}
	value = strings.TrimSpace(value)
	if !ok || value == "" {
		return r.bad(1, "expected a header line (name: value), found %q", r.text)
	}
	if seen[name] {
		return r.bad(1, "duplicate header field %q", name)
	}
	seen[name] = true
	switch name {
	case textfile.VersionField:
		if err := textfile.CheckVersion(value); err != nil {
			return r.bad(at, "%v", err)
		}
	case "scenario":
		s.Name = value
	case "says":
		s.Says = value
	case "origin":
		s.Origin = value
	case "replicas":
		if !slices.Contains([]string{"1", "3", "5"}, value) {
			return r.bad(at, "replicas %q: must be 1, 3 or 5", value)
		}
		s.Replicas = int(value[0] - '0')
	case "partitions":
		if !slices.Contains([]string{"1", "2", "3", "4"}, value) {
			return r.bad(at, "partitions %q: must be 1 to 4", value)
		}
		s.Partitions = int(value[0] - '0')
	case "design":
		for w := range strings.FieldsSeq(value) {
			d, err := replica.ParseDesign(w)
			if err != nil || !slices.Contains(playable, d) {
				return r.bad(strings.Index(r.text, w)+1, "design %q: must be one of %v", w, playable)
			}
			s.Designs = append(s.Designs, d)
		}
	case "variant":
		v, err := replica.ParseVariants(strings.Join(strings.Fields(value), ","))
		if err != nil {
			return r.bad(at, "%v", err)
		}
		s.Variants = v
	case "defect":
		if _, err := defect.Parse(value); err != nil {
			return r.bad(at, "%v%s", err, spelling.Hint(value, defect.Names()))
		}
		s.Defect = value
	case "red":
		if !known(value) {
			return r.bad(at, "property %q: must be %s or one of %v", value, check.Property, properties)
		}
		s.Red = value
	case "listed":
		for w := range strings.FieldsSeq(value) {
			if !known(w) {
				return r.bad(strings.Index(r.text, w)+1, "property %q: must be %s or one of %v", w, check.Property, properties)
			}
			s.Listed = append(s.Listed, w)
		}
	case "causes":
		if value != "allowed" {
			return r.bad(at, "causes %q: must be allowed", value)
		}
		s.CausesAllowed = true
	case "messages", "bookmarks":
		for w := range strings.FieldsSeq(value) {
			d, err := replica.ParseDurability(w)
			if err != nil {
				return r.bad(strings.Index(r.text, w)+1, "%v", err)
			}
			*policies[name] = append(*policies[name], d)
		}
	case "refuses":
		r.words(strings.Repeat(" ", at-1) + r.text[at-1:])
		for r.peek().text != "" {
			id, err := r.replica(&Scenario{Replicas: 5})
			if err != nil {
				return err
			}
			s.Refuses = append(s.Refuses, id)
		}
	case "checkpoint", "segment", "journal", "compact", "slack":
		n, err := strconv.Atoi(value)
		if err != nil || n < 1 {
			return r.bad(at, "%s %q: must be a positive integer", name, value)
		}
		*map[string]*int{"checkpoint": &s.Checkpoint, "segment": &s.Segment, "journal": &s.Journal, "compact": &s.Compact, "slack": &s.Slack}[name] = n
	default:
		return r.bad(1, "unknown header field %q: must be one of %s%s", name, strings.Join(headerFields, ", "), spelling.Hint(name, headerFields))
	}
	return nil
}

// onlyFails reports whether a fault rule fails disk calls without destroying data.
func onlyFails(rule string) bool {
	return slices.ContainsFunc([]faultfs.Action{faultfs.FailBefore, faultfs.FailAfter, faultfs.NoSpace, faultfs.ShortWrite}, func(a faultfs.Action) bool {
		return strings.Contains(rule, string(a))
	})
}

// known reports whether scenarios can check a property.
func known(property string) bool {
	return property == check.Property || property == Reclaimed || slices.Contains(invariant.For(replica.ResetRecord), property) || slices.Contains(invariant.Installs, property)
}

// properties lists the invariants that a scenario may name.
var properties = slices.Concat(invariant.Names, invariant.Installs)

// playable lists the designs that scenarios support.
var playable = []replica.Design{replica.Ordered, replica.ResetRecord, replica.Advance}

const arrow = "->"

// step parses a step and its expected answer.
func (s *Scenario) step(r *reader) error {
	what, want, asks := strings.Cut(r.text, arrow)
	r.words(what)
	on, err := r.partition(s)
	if err != nil {
		return err
	}
	client := mainClient
	if w := r.peek(); strings.HasSuffix(w.text, ":") && len(w.text) > 1 {
		client = strings.TrimSuffix(w.text, ":")
		r.at++
	}
	verb, err := r.next("a step")
	if err != nil {
		return err
	}
	v, ok := verbs[verb.text]
	if !ok {
		return r.bad(verb.column, "unknown step %q: must be one of %v%s", verb.text, verbNames(), spelling.Hint(verb.text, verbNames()))
	}
	if !slices.Contains(s.clients, client) {
		s.clients = append(s.clients, client)
	}
	var request string
	if _, ok := answerForms[verb.text]; ok {
		request = verb.text
	} else if verb.text == "begin" || verb.text == "delay" {
		request = r.peek().text
	}
	var do func(*partition) string
	var act *behaviours.Act
	if verb.text == "take" {
		act, err = readTake(r, s)
	} else {
		do, err = v.read(r, s, slices.Index(s.clients, client))
	}
	if err != nil {
		return err
	}
	s.powers = s.powers || strings.Contains(what, "power-loss")
	s.damages = s.damages || verb.text == "rot" || verb.text == "fault" && !onlyFails(what)
	optional := injects(verb.text) && r.flag("optional")
	now := r.flag("at-once")
	if err := r.end(); err != nil {
		return err
	}
	want = strings.TrimSpace(want)
	switch {
	case v.answers && want == "":
		return r.bad(len(r.text)+1, "%s requires %s followed by the expected answer", verb.text, arrow)
	case !v.answers && asks:
		return r.bad(len(what)+1, "%s has no answer", verb.text)
	}
	play := func(w *partition) string {
		got := do(w.all[on])
		if !now {
			w.settle()
		}
		return got
	}
	s.Steps = append(s.Steps, Step{
		Line: r.line, Text: strings.TrimSpace(what), Want: want, Wrong: want,
		verb: verb.text, request: request, client: client, partition: on, optional: optional,
		asks: v.asks, counts: verb.text == "files", act: act, do: play,
	})
	return nil
}

// wrong parses a "!!" line of a scenario file. Such a line states the output expected from the
// previous step when the scenario's defect is enabled.
func (s *Scenario) wrong(r *reader, text string) error {
	at := strings.Index(r.text, "!!") + 1
	switch {
	case s.Defect == "":
		return r.bad(at, "a !! line requires \"defect:\" in the header")
	case len(s.Steps) == 0 || s.Steps[len(s.Steps)-1].Want == "":
		return r.bad(at, "a !! line must follow a step that has an answer")
	case s.Steps[len(s.Steps)-1].Seen != "":
		return r.bad(at, "the step already has a !! or ~~ line")
	case text == "" || text == s.Steps[len(s.Steps)-1].Want:
		return r.bad(at+2, "the answer must differ from the expected one above")
	}
	s.Steps[len(s.Steps)-1].Wrong = text
	return nil
}

// seen parses a "~~" line of a scenario file. Such a line follows a client request, and states the
// incorrect reply that was observed in a bug report.
func (s *Scenario) seen(r *reader, text string) error {
	at := strings.Index(r.text, "~~") + 1
	if len(s.Steps) == 0 || s.Steps[len(s.Steps)-1].Want == "" {
		return r.bad(at, "a ~~ line must follow a step that has an answer")
	}
	step := &s.Steps[len(s.Steps)-1]
	switch {
	case !step.asks:
		return r.bad(at, "a ~~ line must follow a client request")
	case step.Wrong != step.Want || step.Seen != "":
		return r.bad(at, "the step already has a !! or ~~ line")
	case text == "" || text == step.Want:
		return r.bad(at+2, "the answer must differ from the expected one above")
	}
	step.Seen = text
	return s.checkAnswer(r, strings.LastIndex(r.text, text)+1, step, text)
}
