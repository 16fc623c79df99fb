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

// This file makes steps of a behaviour of the contract, spec/Partition.tla. The contract has
// no replicas to be led: clients ask what it says, and after each change the leader is looked
// at. What a new incarnation lacks is lost like this:
//
//	r1       ── what is kept ──┬── cut off, journals a request ── loses power, keeps all
//	r2, r3   ── what is kept ──┴── commit what is lost ────────── lose power, keep nothing

// NoStepError is an action of the contract for which scenarios have no words.
type NoStepError struct {
	Act  int // from 1
	What string
}

func (e *NoStepError) Error() string {
	return fmt.Sprintf("action %d of the counterexample: scenarios cannot express %s", e.Act, e.What)
}

// Values of spec/Contract.tla, by the names that they have there.
type (
	specPosition struct{ I, G, O int } // I = 0: bare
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
		// Of a new incarnation: the state that it goes on from, and what follows that.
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
	// specAct is caller, request and reply of an action, and the state after it.
	specAct struct {
		S     string
		Q     specRequest
		R     specReply
		after specState
	}
)

// asking writes the steps.
type asking struct {
	design replica.Design
	steps  []said
	act    int                    // that they are of
	leader string                 // as it is known, r1
	last   map[string]specRequest // by session, the last that has a number
	// The contract sends the same payload again and again, and judges tell messages by
	// theirs: the second 1 is m1.2.
	sent         map[int]int        // how often each was
	names, apart map[message]string // where the leader is, and on r1 while it is cut off
}

// message is a payload of the contract in its place.
type message struct{ gen, offset, payload int }

// asked are the steps of a behaviour of the contract. The error may be a *NoStepError.
func asked(b *behaviours.Behaviour) ([]said, error) {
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
	k := &asking{design: design, last: map[string]specRequest{}, sent: map[int]int{}, names: map[message]string{}}
	for i := range acts {
		k.act = i
		if err := k.take(string(b.Acts[i].Action), &acts[i], &acts[max(i-1, 0)].after); err != nil {
			return nil, err
		}
		if next := goesOnFrom(acts[i:]); next != nil {
			if err := k.part(next); err != nil {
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

// goesOnFrom is the next incarnation if the first of the acts is the last one that it keeps.
func goesOnFrom(acts []specAct) *specRequest {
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

// do adds steps that have no answer, and ask one that has; want is empty if the contract does
// not say which.
func (k *asking) do(texts ...string) {
	for _, x := range texts {
		k.steps = append(k.steps, said{text: x, silent: true})
	}
}

func (k *asking) ask(text, want string) {
	k.steps = append(k.steps, said{text: text, want: want, act: k.act})
}

func (k *asking) elect(r string) {
	k.leader = r
	k.ask("leader "+r, r)
}

// take adds the steps of one action. A request whose outcome is unknown is sent when it takes
// effect. Who has no session in the contract is another client in each incarnation.
func (k *asking) take(action string, a *specAct, was *specState) error {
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

// part leaves r1 with what the next incarnation goes on from, and has the others go on.
func (k *asking) part(next *specRequest) error {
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

// begin has a new incarnation begin, and a client go on at the positions of what was lost.
func (k *asking) begin(who string, a *specAct, was *specState) {
	k.names = k.apart
	k.do("power-loss r1 keep=all at-once", "power-loss r2 at-once", "power-loss r3 at-once", "heal at-once", "restart all", "wait 1500")
	k.elect("r1")
	for o := a.Q.Kept.end(); o < was.end(); o++ {
		k.ask(fmt.Sprintf("%s: poll at %s", who, specPosition{was.Inc, was.Gen, o}), "")
	}
}

// request is a request as a step has it. What it appends goes into names.
func (k *asking) request(q specRequest, was *specState, names map[message]string) (string, error) {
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
	return "", &NoStepError{k.act, fmt.Sprintf("this form of %s (see the limits in docs/replay.md)", q.F)}
}

var (
	specKinds = map[string]op.Kind{"append": op.Append, "poll": op.Poll, "get": op.GetBookmark, "list": op.ListOffsets, "delete-records": op.DeleteRecords, "purge": op.Purge}
	inner     = regexp.MustCompile(`\B[A-Z]`)
)

// reply is a reply as a step is answered; empty if nobody saw it.
func (k *asking) reply(q specRequest, r specReply) string {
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

// specKey is the owner of a bookmark as steps name it: k1 of the models is a consumer.
func specKey(key string) string { return strings.Replace(key, "k", "c", 1) }

// named are the names of records from a position on.
func (k *asking) named(gen, offset int, list []specRecord) (names []string) {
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

// holds is what a look at a replica answers that has this state.
func (k *asking) holds(s *specState) string {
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
