package scenario

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file converts a behaviour of the contract, spec/Partition.tla, into steps. The contract
// has no replicas, so clients send its requests, and a look step checks the leader after each
// change. A new incarnation that loses writes is staged like this:
//
//	r1       ── kept writes ──┬── isolated, journals a request ── power loss, keeps all
//	r2, r3   ── kept writes ──┴── commit the lost writes ──────── power loss, keep nothing

// NoStepError reports an action of spec/Contract.tla that the scenario language cannot express:
//
//   - a request with a timestamp, a conditional deletion, or an auto-commit other than a synchronous poll next;
//   - a purge that skips a generation, repeats an older one, or reaches only some replicas before a new incarnation;
//   - a session in a later incarnation, or the action Retry, RepeatOlder or Misdirect.
type NoStepError struct {
	Act  int // from 1
	What string
}

func (e *NoStepError) Error() string {
	return fmt.Sprintf("action %d of the counterexample: scenarios cannot express %s", e.Act, e.What)
}

// These types mirror the records of spec/Contract.tla.
type (
	specPosition struct{ I, G, O int } // incarnation, generation, offset; I is 0 for a bare offset
	specRecord   struct{ P int }
	specState    struct {
		Inc, Gen, Settled, Start int
		Msgs                     []specRecord
		Bm                       map[string]int
	}
	specRequest struct {
		F, Key, Strategy, Reset, Auto, Which string
		Batch                                []int
		Max, G                               int
		Pos, Expected                        specPosition
		// For a new incarnation: the state that it continues from, and the next request.
		Kept specState
		Q    *specRequest
	}
	specReply struct {
		Code               string
		Pos                specPosition
		Recs               []specRecord
		Found              bool
		Start, End, Low, G int
	}
	// specAct is the caller, request and reply of an action, and the resulting state.
	specAct struct {
		S     string
		Q     specRequest
		R     specReply
		after specState
	}
)

// contractSteps converts a TLC behaviour (a sequence of states) of spec/Contract.tla into a scenario:
// a script of client requests and faults that runs against the Go replicas.
type contractSteps struct {
	design replica.Design
	steps  []draftStep
	act    int                    // index of the current action
	leader string                 // such as "r1"
	last   map[string]specRequest // by session
	// The contract reuses payloads, but the checkers need them to be unique. The second
	// message with payload 1 is therefore named m1.2.
	sent         map[int]int        // uses of each payload
	names, apart map[message]string // message names on the leader, and on r1 while it is isolated
}

// message identifies a message in a behaviour of spec/Contract.tla.
type message struct{ gen, offset, payload int }

// stepsOfContract converts a behaviour of spec/Contract.tla into scenario steps. The error may be a
// *NoStepError.
func stepsOfContract(b *behaviours.Behaviour) ([]draftStep, error) {
	design, err := replica.ParseDesign(b.Design)
	if err != nil {
		return nil, err
	}
	acts := make([]specAct, len(b.Acts))
	for i, a := range b.Acts {
		if err = recode(a.With, &acts[i]); err == nil {
			err = recode(a.State["core"], &acts[i].after)
		}
		if err != nil {
			return nil, fmt.Errorf("action %d of the counterexample: %w", i, err)
		}
	}
	k := &contractSteps{design: design, last: map[string]specRequest{}, sent: map[int]int{}, names: map[message]string{}}
	for i := range acts {
		k.act = i
		if err := k.take(string(b.Acts[i].Action), &acts[i], &acts[max(i-1, 0)].after); err != nil {
			return nil, err
		}
		if next := keptBy(acts[i:]); next != nil {
			if err := k.split(next); err != nil {
				return nil, err
			}
		}
	}
	return k.steps, nil
}

func recode(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// keptBy looks ahead in a TLC behaviour for a data loss that rolls the partition back to its current
// state. acts is the rest of the behaviour, and the current state is the one after its first action.
// The result is the request of the NewIncarnation action that rolls back, or nil if there is none.
func keptBy(acts []specAct) *specRequest {
	for _, a := range acts[1:] {
		if reflect.DeepEqual(a.Q.Kept, acts[0].after) {
			return &a.Q
		}
		if reflect.DeepEqual(a.after, acts[0].after) {
			break
		}
	}
	return nil
}

// do adds scenario steps that have no expected answer.
func (k *contractSteps) do(texts ...string) {
	for _, x := range texts {
		k.steps = append(k.steps, draftStep{text: x, silent: true})
	}
}

// ask appends a line to the scenario script being generated. text is the command, and want is its
// expected output, or "" if the specification does not determine that.
func (k *contractSteps) ask(text, want string) {
	k.steps = append(k.steps, draftStep{text: text, want: want, act: k.act})
}

func (k *contractSteps) elect(r string) {
	k.leader = r
	k.ask("leader "+r, r)
}

// take translates one action of the TLA+ specification into lines of a scenario script. A request
// whose outcome is unknown to its client is sent at the point where the specification lets it take
// effect. For requests that have no session, the script uses client A in the partition's first
// incarnation, client B in the second, and so on.
func (k *contractSteps) take(action string, a *specAct, was *specState) error {
	who := a.S
	if who == "NoSession" {
		who = string(rune('A' + a.after.Inc - 1))
	} else if a.after.Inc > 1 {
		return &NoStepError{k.act, "a session request in a later incarnation"}
	}
	switch action {
	case "Init":
		k.elect("r1")
	case "Refuse", "Lose", "Drop":
	case "Retry", "RepeatOlder", "Misdirect", "PollAutoCommitGone":
		return &NoStepError{k.act, action}
	case "Repeat":
		k.ask(who+": repeat", k.reply(k.last[who], a.R))
	case "NewIncarnation":
		if a.Q.Kept.Settled != was.Settled || a.after.Settled != was.Settled {
			return &NoStepError{k.act, "a purge that only some replicas apply, because its intent reaches all of them"}
		}
		k.begin(who, a, was)
	default:
		text, err := k.request(a.Q, was, k.names)
		if err != nil {
			return err
		}
		k.last[who] = a.Q
		k.ask(who+": "+text, k.reply(a.Q, a.R))
	}
	if !reflect.DeepEqual(*was, a.after) {
		k.ask("look "+k.leader, k.holds(&a.after))
	}
	return nil
}

// split prepares for a later data loss in the generated scenario script. It adds commands that
// isolate replica r1 and elect r2. r1 then misses all further writes, so that restarting the
// partition from r1 rolls those writes back.
func (k *contractSteps) split(next *specRequest) error {
	if k.apart = maps.Clone(k.names); next.Q.F == "none" {
		k.do("isolate r1")
	} else {
		text, err := k.request(*next.Q, &next.Kept, k.apart)
		if err != nil {
			return err
		}
		who := fmt.Sprintf("X%d: ", next.Kept.Inc)
		k.ask(who+"register", "ok")
		k.do("isolate r1 at-once", who+"begin "+text+" via r1", who+"give-up")
	}
	k.elect("r2")
	return nil
}

// begin adds commands to the generated scenario script that start a new incarnation: all replicas
// lose power, and the partition restarts with data loss. It then adds a poll at the old offset of
// each lost message.
func (k *contractSteps) begin(who string, a *specAct, was *specState) {
	k.names = k.apart
	k.do("power-loss r1 keep=all at-once", "power-loss r2 at-once", "power-loss r3 at-once", "heal at-once", "restart all", "wait 1500")
	k.elect("r1")
	for o := a.Q.Kept.end(); o < was.end(); o++ {
		k.ask(fmt.Sprintf("%s: poll at %s", who, specPosition{was.Inc, was.Gen, o}), "")
	}
}

// request returns the text of the scenario step for request q of the TLA+ specification. For an
// append, it also names the new messages and records them in the map names.
func (k *contractSteps) request(q specRequest, was *specState, names map[message]string) (string, error) {
	expects, key := q.Expected.I != 0, specKey(q.Key)
	switch {
	case q.F == "register":
		return "register", nil
	case q.F == "append":
		text := "append"
		for i, p := range q.Batch {
			k.sent[p]++
			name := strings.TrimSuffix(fmt.Sprintf("m%d.%d", p, k.sent[p]), ".1")
			names[message{was.Gen, was.end() + i, p}] = name
			text += " " + name
		}
		return text, nil
	case q.F == "poll" && q.Strategy == "next" && q.Auto != "async":
		return fmt.Sprintf("poll next %s max=%d reset=%s%s", key, q.Max, q.Reset, map[string]string{"yes": " commit"}[q.Auto]), nil
	case q.F == "poll" && q.Auto == "no" && q.Strategy == "offset":
		return fmt.Sprintf("poll at %s max=%d", q.Pos, q.Max), nil
	case q.F == "poll" && q.Auto == "no" && q.Strategy != "timestamp":
		return fmt.Sprintf("poll %s max=%d", q.Strategy, q.Max), nil
	case q.F == "store":
		return fmt.Sprintf("store %s %s", key, q.Pos), nil
	case q.F == "delete":
		return "delete-bookmark " + key, nil
	case q.F == "get":
		return "bookmark " + key, nil
	case q.F == "list" && q.Which != "timestamp":
		return q.Which, nil
	case q.F == "delete-records" && !expects:
		return fmt.Sprintf("delete-records %s", q.Pos), nil
	case q.F == "purge" && (q.G == was.Settled+1 || !k.design.Intents()):
		if expects {
			return fmt.Sprintf("purge expecting %s", q.Expected), nil
		}
		return "purge", nil
	case q.F == "purge" && q.G == was.Gen && q.G == was.Settled && !expects:
		return "purge again", nil
	}
	return "", &NoStepError{k.act, fmt.Sprintf("this form of %s", q.F)}
}

var (
	specKinds = map[string]op.Kind{"append": op.Append, "poll": op.Poll, "get": op.GetBookmark, "list": op.ListOffsets, "delete-records": op.DeleteRecords, "purge": op.Purge}
	inner     = regexp.MustCompile(`\B[A-Z]`)
)

// reply formats r, the TLA+ specification's reply to request q, as the expected reply in a scenario
// script. It returns "" if the client received no reply.
func (k *contractSteps) reply(q specRequest, r specReply) string {
	code, err := op.ParseCode(strings.ToLower(inner.ReplaceAllString(r.Code, "-$0")))
	if r.Code == "none" {
		return ""
	} else if err != nil {
		return r.Code
	}
	a := op.Reply{Code: code, Found: r.Found, Start: op.Offset(r.Start), End: op.Offset(r.End)}
	a.Position = op.Position{Generation: op.Generation(r.G), Offset: op.Offset(max(r.Pos.O, r.Low))}
	for _, x := range k.named(r.Pos.G, r.Pos.O, r.Recs) {
		a.Records = append(a.Records, op.Record{Payload: op.Payload(x)})
	}
	return replyWords(k.design, &op.Request{Kind: specKinds[q.F], Payloads: make([]op.Payload, len(q.Batch))}, &a)
}

// specKey converts a consumer's name in the TLA+ models, such as k1, to its name in scenario scripts,
// such as c1.
func specKey(key string) string { return strings.Replace(key, "k", "c", 1) }

// named returns the unique payloads, such as m1.2, that the generated scenario script uses for the
// TLA+ records in list. The records are consecutive, and start at the given generation and offset.
func (k *contractSteps) named(gen, offset int, list []specRecord) (names []string) {
	for i, r := range list {
		names = append(names, cmp.Or(k.names[message{gen, offset + i, r.P}], fmt.Sprintf("(%d, not appended there)", r.P)))
	}
	return names
}

func (p specPosition) String() string {
	if p.I == 0 {
		return fmt.Sprint(p.O)
	}
	return fmt.Sprintf("i%d:g%d:%d", p.I, p.G, p.O)
}

func (s *specState) end() int { return s.Start + len(s.Msgs) }

// holds formats s, a state of the TLA+ specification, as the scenario command "look" would print a
// replica in that state: its start and end offsets, messages and consumer offsets.
func (k *contractSteps) holds(s *specState) string {
	text := fmt.Sprintf("start %d, end %d: %s", s.Start, s.end(), cmp.Or(strings.Join(k.named(s.Gen, s.Start, s.Msgs), " "), "nothing"))
	if s.Gen > 0 {
		text = fmt.Sprintf("generation %d, %s", s.Gen, text)
	}
	if s.Inc > 1 {
		text = fmt.Sprintf("incarnation %d, %s", s.Inc, text)
	}
	for _, key := range slices.SortedFunc(maps.Keys(s.Bm), func(a, b string) int { return strings.Compare(specKey(a), specKey(b)) }) {
		if o := s.Bm[key]; o >= 0 {
			text += fmt.Sprintf(", %s at %d", specKey(key), o)
		}
	}
	return text
}
