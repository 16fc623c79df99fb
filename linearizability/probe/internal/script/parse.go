package script

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/internal/textfile"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var (
	messageName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]{0,39}$`)
	caseName    = regexp.MustCompile(`^[a-z0-9-]{1,80}$`)
	reference   = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9_]*)([+-][0-9]{1,15})?$`)
)

// plainVerbs are the steps that are neither requests nor faults, and take no arguments.
var plainVerbs = []string{Heal, Elect, Snapshot, KillCatchUp, CatchUp, Read, Close, WriteBack, Bystander, NoWriteBack}

// allVerbs lists the words with which a step can begin.
func allVerbs() []string {
	all := slices.Concat(requestVerbs, slices.Sorted(maps.Values(verbs)), plainVerbs, []string{Wait, CheckSpace, Case, Clean})
	for _, f := range fault.Table {
		if fault.OfStep(f.Verb) != nil {
			all = append(all, f.Verb)
		}
	}
	return all
}

// parser holds the state that the script's lines have defined so far.
type parser struct {
	Script
	begun    bool
	appended map[op.Payload]bool
	racers   int  // steps that run together with the latest one, including it
	erased   bool // a node has lost all its data
	own      bool // see Step.Own
	// ended holds the earlier topics of the script, and order is that of the further ones.
	ended []*Script
	order Order
}

func newParser() parser {
	return parser{Script: Script{Nodes: 1, Attempts: 1, Settings: map[string]string{}}, appended: map[op.Payload]bool{}}
}

// Parse reads a script. Errors name the file and the line.
func Parse(file, text string) (*Script, error) {
	p := newParser()
	for i, line := range textfile.Lines(text) {
		p.own = p.own || strings.TrimSpace(line) == ownSteps
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			if err := p.line(i+1, words); err != nil {
				return nil, fmt.Errorf("%s:%d: %s", excerpt.Escape(file), i+1, excerpt.Message(err.Error()))
			}
		}
	}
	topics := append(p.ended, &p.Script)
	if len(topics[0].Steps) == 0 {
		return nil, fmt.Errorf("%s: the script has no steps", excerpt.Escape(file))
	}
	for _, t := range topics {
		if n := len(t.Steps); n > 0 && t.Steps[n-1].hitsRequest() {
			return nil, fmt.Errorf("%s:%d: a request must follow %s", excerpt.Escape(file), t.Steps[n-1].Line, t.Steps[n-1].Verb)
		}
	}
	s := Together(p.order, topics...)
	if s == nil {
		return nil, fmt.Errorf("%s: the topics share their broker, so all must have the same faults, heals and elections", excerpt.Escape(file))
	}
	if f := fault.First(s.Faults(), func(f *fault.Fault) bool { return f.OneTopic || f.AtCall }); f != nil && len(topics) > 1 {
		return nil, fmt.Errorf("%s: a script with the fault %s can have only one topic", excerpt.Escape(file), f.Verb)
	}
	if slices.ContainsFunc(topics, func(t *Script) bool { return t.Find(NoWriteBack) != nil }) && (len(topics) > 1 || s.Find(Bystander) != nil) {
		return nil, fmt.Errorf("%s: a script with %s can have only one topic", excerpt.Escape(file), NoWriteBack)
	}
	return s, nil
}

func (p *parser) line(number int, words []string) (err error) {
	if !p.begun {
		if p.begun = strings.Join(words, " ") == header; !p.begun {
			return fmt.Errorf("expected %q, which begins the only version of script that this program reads", header)
		}
		return nil
	}
	verb, args := words[0], words[1:]
	if verb == otherTopic {
		return p.beginTopic(args)
	}
	if !slices.Contains([]string{"target", "nodes", "set", "without", "attempts"}, verb) {
		return p.step(number, words)
	}
	switch {
	case len(p.Steps) > 0 || len(p.ended) > 0 && verb != "set" && verb != "without":
		return fmt.Errorf("%s must precede the steps", verb)
	case verb == "without":
		p.Without = append(p.Without, args...)
	case len(args) != 1:
		return fmt.Errorf("%s takes one value", verb)
	case verb == "target":
		p.Target = args[0]
	case verb == "nodes":
		p.Nodes, err = count(verb, args[0], 5)
	case verb == "attempts":
		p.Attempts, err = count(verb, args[0], maxAttempts)
	default:
		name, value, ok := strings.Cut(args[0], "=")
		if _, twice := p.Settings[name]; !ok || twice {
			return errors.New("set takes NAME=VALUE, once for each name")
		}
		p.Settings[name] = value
	}
	return err
}

func count(name, text string, limit int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > limit {
		return 0, fmt.Errorf("%s must be a whole number from 1 to %d, not %q", name, limit, text)
	}
	return n, nil
}

func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > maxWait {
		return 0, fmt.Errorf("expected a time of at most %s, such as 300us or 2s, not %q", maxWait, text)
	}
	return d, nil
}

func (p *parser) step(number int, words []string) (err error) {
	s := Step{Line: number, Own: p.own}
	if delay, ok := strings.CutPrefix(words[0], "+"); ok && len(words) > 1 {
		s.Races, words = true, words[1:]
		if s.Delay, err = parseDuration(delay); err != nil {
			return err
		}
	}
	s.Verb = words[0]
	for f, verb := range verbs {
		if verb == s.Verb {
			s.Verb = f
		}
	}
	switch args := words[1:]; {
	case s.IsRequest():
		err = p.request(&s, args)
	case s.IsFault():
		err = p.fault(&s, args)
	case (s.Verb == Wait || s.Verb == CheckSpace) && len(args) == 1:
		s.Delay, err = parseDuration(args[0])
	case s.Verb == Wait || s.Verb == CheckSpace:
		err = fmt.Errorf("%s takes one time, such as 2s", s.Verb)
	case s.Verb == Clean && len(args) == 1:
		s.Passes, err = count("the number of passes", args[0], maxPasses)
	case s.Verb == Clean:
		err = errors.New("clean takes a number of passes, such as 4")
	case s.Verb == Case && len(args) == 1 && caseName.MatchString(args[0]):
		s.Name = args[0]
	case s.Verb == Case:
		err = errors.New("case takes one name of lower-case letters, digits and hyphens")
	case !slices.Contains(plainVerbs, s.Verb):
		err = fmt.Errorf("unknown step %q%s; docs/probe.md lists the steps", s.Verb, spelling.Hint(s.Verb, allVerbs()))
	case len(args) > 0:
		err = fmt.Errorf("%s takes no arguments", s.Verb)
	case s.inOutage():
		err = checkOutage(p.Steps, &s)
	}
	p.racers++
	if !s.Races {
		p.racers = 1
	}
	switch {
	case err != nil:
		return err
	case len(p.Steps) > 0 && p.Steps[len(p.Steps)-1].hitsRequest() && !s.IsRequest():
		return fmt.Errorf("a request must follow %s", p.Steps[len(p.Steps)-1].Verb)
	case s.Races && s.AtCall():
		return fmt.Errorf("%s cannot race; it precedes the request whose call it hits", s.Verb)
	case s.Races && !mayRace(p.Steps, &s):
		return errors.New("only a request or a fault can race, only with the requests before it, and at most one of them may be a consumer's poll or ack")
	case p.racers > MaxRacers && !s.IsFault():
		return fmt.Errorf("at most %d requests can race", MaxRacers)
	case len(p.Steps) == MaxSteps:
		return fmt.Errorf("a script has at most %d steps", MaxSteps)
	}
	err, p.Steps = checkHold(p.Steps, &s), append(p.Steps, s)
	return err
}

// mayRace reports whether step s may start while the previous request of the script is still in
// flight. The first argument holds the steps that precede s. A consumer's polls and acks cannot
// overlap each other, because they share one connection.
func mayRace(before []Step, s *Step) bool {
	if !s.IsRequest() && !s.IsFault() {
		return false
	}
	for _, other := range slices.Backward(before) {
		if !other.IsRequest() || s.UsesConsumer() && other.UsesConsumer() {
			return false
		}
		if !other.Races {
			return true
		}
	}
	return false
}

func (p *parser) fault(s *Step, args []string) error {
	switch f := s.Fault(); {
	case f.ErasesNode && p.erased:
		return fmt.Errorf("a script can %s only once, because nothing shows when the node has copied everything back", s.Verb)
	case len(f.Roles) == 0 && len(args) > 0:
		return fmt.Errorf("%s takes no arguments", s.Verb)
	case len(f.Roles) == 0:
	case (f.AtCall || f.NamesState) && len(args) > 0 && slices.Contains(f.Roles, fault.Role(args[0])):
		s.Role = fault.Role(args[0])
		return s.parseTarget(args[1:])
	case len(args) != 1 || !slices.Contains(f.Roles, fault.Role(args[0])):
		return fmt.Errorf("%s takes one of %v", s.Verb, f.Roles)
	default:
		s.Role, p.erased = fault.Role(args[0]), p.erased || f.ErasesNode
	}
	return nil
}

// request parses the messages and the fields of a request step, using the parser of history files.
func (p *parser) request(s *Step, args []string) (err error) {
	if args, err = expandRanges(args); err != nil {
		return err
	}
	value := map[string]any{}
	var payloads []string
	for _, arg := range args {
		name, text, isField := strings.Cut(arg, "=")
		_, twice := value[name]
		switch {
		case !isField:
			payloads, err = append(payloads, arg), p.message(s, op.Payload(arg))
		case !slices.Contains(requestFields, name):
			err = fmt.Errorf("unknown field %q%s; the fields are %s", name, spelling.Hint(name, requestFields), strings.Join(requestFields, ", "))
		case twice || text == "":
			err = fmt.Errorf("expected each field once, as NAME=VALUE, not %q", arg)
		case (name == "dedup_id" || name == "transactional_id") && !messageName.MatchString(text):
			err = fmt.Errorf("%s takes a name such as m1, not %q", name, text)
		case name == "at" && reference.MatchString(text):
			s.At, err = p.reference(text)
			value[name] = 0
		case name == "timestamp" && reference.MatchString(text):
			s.Time, err = p.reference(text)
			value[name] = 0
		default:
			value[name] = text
		}
		if err != nil {
			return err
		}
	}
	if s.isAck() && len(payloads) != 1 {
		return fmt.Errorf("%s takes one message", s.name())
	}
	given := slices.Sorted(maps.Keys(value))
	if len(payloads) > 0 {
		value["payloads"] = payloads
	}
	if s.Ask, err = decodeAsk(s.Verb, value); err != nil {
		return err
	}
	known := s.fields()
	for _, name := range given {
		if _, ok := known[name]; !ok {
			return fmt.Errorf("%s=%v has no meaning for %s", name, value[name], s.name())
		}
	}
	return checkTransaction(p.Steps, s)
}

// requestFields lists the names that a request in a script may use in its NAME=VALUE arguments.
// History files use the same names.
var requestFields = func() []string {
	var all operation.Fields
	for _, k := range operation.Kinds {
		if !k.ReplicaOnly {
			all |= k.Arguments()
		}
	}
	return (all &^ operation.FieldPayloads).Keys()
}()

func decodeAsk(f string, value map[string]any) (operation.Ask, error) {
	text, _ := json.Marshal(value) // cannot fail
	v, err := jsonl.ParseRequest(f, text, &fields.Decoder{Opaque: true})
	if err != nil {
		return operation.Ask{}, err
	}
	return v.Op.Ask, v.Op.Validate()
}

// message validates a message name, such as m1, in step s of a script. The name is also the message's
// payload. An append must use a new name, and an ack must name a message that was already appended.
func (p *parser) message(s *Step, name op.Payload) error {
	switch {
	case !messageName.MatchString(string(name)):
		return fmt.Errorf("expected NAME=VALUE or the name of a message, such as m1, not %q", name)
	case s.Verb != operation.Append:
		_, err := p.reference(string(name))
		return err
	case p.appended[name]:
		return fmt.Errorf("%s is appended twice", name)
	}
	p.appended[name] = true
	return nil
}

func (p *parser) reference(text string) (Reference, error) {
	match := reference.FindStringSubmatch(text)
	r := Reference{Message: op.Payload(match[1])}
	r.Offset, _ = strconv.ParseInt(match[2], 10, 64) // 0 if absent; the pattern rules out overflow
	if !p.appended[r.Message] {
		return r, fmt.Errorf("no earlier step appends %s", r.Message)
	}
	return r, nil
}
