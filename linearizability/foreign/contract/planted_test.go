package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// witness wraps a simulated broker, and records which request removed each message.
type witness struct {
	world
	removals []removedMessage
}

type removedMessage struct {
	operation.Record
	line int // of the request that removed it
}

func (w *witness) stored() (all []operation.Record) {
	switch b := w.world.(type) {
	case *streamWorld:
		return slices.Clone(b.log)
	case *redisWorld:
		return slices.Clone(b.log)
	case *queueWorld:
		for _, p := range b.ready {
			all = append(all, operation.Record{Payload: p})
		}
	case *logWorld:
		for at := b.state.Start(); at < b.state.End(); at++ {
			m, _ := b.state.Message(at)
			all = append(all, operation.Record{At: operation.At(int64(at)), Payload: m.Payload})
		}
	}
	return all
}

func (w *witness) does(o *operation.Op, r *rand.Rand) {
	before := w.stored()
	w.world.does(o, r)
	after := w.stored()
	for _, m := range before {
		if o.Removes() && !slices.ContainsFunc(after, func(kept operation.Record) bool { return kept.Payload == m.Payload }) {
			w.removals = append(w.removals, removedMessage{m, o.Line})
		}
	}
}

// planted is a violation that a test added as the last reply of a correct history, and what its
// explanation must say.
type planted struct {
	ops     []operation.Op
	classes []broker.Class
	says    string // the reason has these words
	// remover is the line of the only purge or deletion that may be cited, or 0.
	remover int
}

// andThen returns ops followed by one more operation.
func andThen(ops []operation.Op, o operation.Op) []operation.Op {
	last := ops[len(ops)-1]
	o.Outcome, o.Call, o.Return, o.Line = operation.Answered, last.Return+1, last.Return+2, last.Line+1
	return append(slices.Clip(ops), o)
}

func readFromStart(c *Contract, records []operation.Record) operation.Op {
	o := operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: number(len(records))}, Answer: operation.Answer{Records: records}}
	if c.base.Kind == broker.Queue {
		o.Ask.Strategy, o.Ask.Key = op.Next, "reader"
	}
	return o
}

// plants add a violation to the history of w. They return nil if the history offers no place for it.
var plants = map[string]func(c *Contract, w *witness, ops []operation.Op, r *rand.Rand) *planted{
	"lost message": func(c *Contract, w *witness, ops []operation.Op, r *rand.Rand) *planted {
		stored := w.stored()
		if len(stored) < 3 {
			return nil
		}
		n := 1 + r.IntN(len(stored)-2)
		says := fmt.Sprintf(" %s ", stored[n].Payload)
		return &planted{andThen(ops, readFromStart(c, slices.Delete(stored, n, n+1))), []broker.Class{broker.LostAppend, broker.FreshSkipped}, says, 0}
	},
	"purged message": func(c *Contract, w *witness, ops []operation.Op, r *rand.Rand) *planted {
		if len(w.removals) == 0 {
			return nil
		}
		m := w.removals[r.IntN(len(w.removals))]
		return &planted{andThen(ops, readFromStart(c, []operation.Record{m.Record})), []broker.Class{broker.PurgedReturned}, fmt.Sprintf(" %s ", m.Payload), m.line}
	},
	"purge count": func(_ *Contract, _ *witness, ops []operation.Op, r *rand.Rand) *planted {
		n := len(ops) - 1
		for n >= 0 && ops[n].Answer.Count == nil {
			n--
		}
		// Until a purge has removed something, the stream may hold messages from before the history.
		emptied := func(o operation.Op) bool { return o.Answer.Count != nil && *o.Answer.Count > 0 && o.Ask.Subject == "" }
		if n < 0 || !slices.ContainsFunc(ops[:n], emptied) {
			return nil
		}
		right := int(*ops[n].Answer.Count)
		wrong := right + 1 + r.IntN(2)
		if right > 0 && r.IntN(2) == 0 {
			wrong = r.IntN(right)
		}
		ops = slices.Clone(ops[:n+1])
		ops[n].Answer.Count = number(wrong)
		says := fmt.Sprintf("reports %d removed messages, but it selects %d$", wrong, right)
		if ops[0].Answer.Position == nil && !slices.ContainsFunc(ops, func(o operation.Op) bool { return o.Answer.Position != nil }) {
			says = fmt.Sprintf("reports %d removed messages, which fits no instant of its call; at its return %d were", wrong, right)
		}
		return &planted{ops, []broker.Class{broker.WrongCount}, says, 0}
	},
	"end of the log": func(c *Contract, w *witness, ops []operation.Op, r *rand.Rand) *planted {
		stored := w.stored()
		if c.base.Kind != broker.Log || len(stored) == 0 {
			return nil
		}
		end := stored[len(stored)-1].At.Offset + 1
		shown, class, says := r.Int64N(end), broker.LatestRegressed, "the end at %d, but the log had reached %d$"
		if r.IntN(2) == 0 {
			shown, class, says = end+1+r.Int64N(3), broker.Gap, "offset %d, but the log ends at %d$"
		}
		latest := operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset}, Answer: operation.Answer{Position: operation.At(shown)}}
		return &planted{andThen(ops, latest), []broker.Class{class}, fmt.Sprintf(says, shown, end), 0}
	},
}

// One client's history has one order, so the explanation of a planted violation must name the planted
// reply, its message and the request that removed it, and give the broker's true numbers.
func TestPlantedViolationsAreExplained(t *testing.T) {
	for name, plant := range plants {
		t.Run(name, func(t *testing.T) {
			tried, unexplained := 0, 0
			for _, kept := range worlds {
				// Iggy's purges and Pulsar's truncations apply late, so the time of a removal is open.
				if kept.noPositions || kept.name == "iggy" || kept.name == "pulsar" && name == "purged message" {
					continue
				}
				for seed := range 8 * seedCount() {
					r := rand.New(rand.NewPCG(seed, 6))
					c, w := find(t, kept.name), &witness{world: kept.make()}
					p := plant(&c, w, live(w, r, 1, 10+r.IntN(40), 0), r)
					if p == nil {
						continue
					}
					all := violationsOf(reportOf(t, c, &History{Foreign: p.ops}))
					where := fmt.Sprintf("%s under %s, seed %d: %v\n%v%s", name, kept.name, seed, all[0].Reason, citedLines(all[0]), listing(p.ops))
					require.Len(t, all, 1, where)
					tried++
					if !p.requireExplains(t, all[0], where) {
						unexplained++
					}
				}
			}
			t.Logf("%s: %d planted, %d without a class", name, tried, unexplained)
			require.Greater(t, tried, max(10*unexplained, 20), name)
		})
	}
}

// requireExplains compares v with what was planted. It returns false if v has no class, and so only
// names the wrong reply.
func (p *planted) requireExplains(t *testing.T, v check.Violation, where string) bool {
	lines := citedLines(v)
	require.Equal(t, len(p.ops), lines[len(lines)-1], where)
	if v.Class == "" {
		return false
	}
	require.Contains(t, p.classes, v.Class, where)
	reason, _, _ := strings.Cut(v.Reason, "; this also rests on")
	require.True(t, strings.Contains(reason+"$", p.says), "want %q in %s", p.says, where)
	if p.remover != 0 {
		require.Contains(t, lines, p.remover, where)
		require.False(t, slices.ContainsFunc(lines, func(line int) bool { return line > p.remover && p.ops[line-1].Removes() }), where)
	}
	return true
}
