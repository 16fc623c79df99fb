package behaviours

import (
	"context"
	"fmt"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Graph is the state graph of a bounded model. State 0 is the initial state. States that the replicas cannot tell
// apart stay distinct if TLC distinguishes them, so every path is a behaviour of the model.
type Graph struct {
	head   Header
	states []map[string]any
	acts   []Act // by transition, without states
	from   []int // source state of each transition
	to     []int
	out    [][]int // outgoing transitions of each state
}

// States returns the number of states in the graph, and Transitions the number of transitions.
func (g *Graph) States() int      { return len(g.states) }
func (g *Graph) Transitions() int { return len(g.from) }

// Explore runs TLC to build the complete state graph of a model, which must be small.
func Explore(ctx context.Context, tool tlc.Tool, spec string, m models.Model) (*Graph, error) {
	h, err := headerOf(m)
	if err != nil {
		return nil, err
	}
	g := &Graph{head: h}
	b := builder{Graph: g, texts: map[string]int{}, known: map[string]int{}, seen: map[transition]bool{}}
	err = explore(ctx, tool, spec, m, tlc.Options{}, "<<SimShown, SimView>>", "ACTION_CONSTRAINT PrintTo\n", b.line)
	if err == nil {
		err = b.bad
	}
	if err == nil && len(g.states) == 0 {
		err = fmt.Errorf("behaviours: model %s: TLC printed no state", m.Name)
	}
	return g, err
}

// builder assembles a Graph from the lines that TLC prints. It allows for TLC printing the fields of
// a state in any order.
type builder struct {
	*Graph
	texts map[string]int // states by their printed text
	known map[string]int // states by their canonical text
	seen  map[transition]bool
	at    int
	bad   error
}

type transition struct {
	from, to int
	last     string
}

func (b *builder) line(mark, last, state string) {
	if b.bad != nil {
		return
	}
	to, err := b.state(state)
	if err != nil {
		b.bad = err
		return
	}
	if mark == "FROM" {
		b.at = to
		return
	}
	v, err := tlc.ParseValue(last)
	if err != nil {
		b.bad = err
		return
	}
	t := transition{b.at, to, v.Sorted().String()}
	if b.seen[t] {
		return
	}
	b.seen[t] = true
	b.acts, b.from, b.to = append(b.acts, parameters(v)), append(b.from, t.from), append(b.to, t.to)
	b.out[t.from] = append(b.out[t.from], len(b.from)-1)
}

// state returns the number of a state, which TLC has printed as <<SimShown, SimView>>.
func (b *builder) state(text string) (int, error) {
	if i, ok := b.texts[text]; ok {
		return i, nil
	}
	v, err := tlc.ParseValue(text)
	if err != nil {
		return 0, err
	}
	key := v.Sorted().String()
	i, ok := b.known[key]
	if !ok {
		i = len(b.states)
		b.known[key] = i
		b.states = append(b.states, plain(v.Items[0]).(map[string]any))
		b.out = append(b.out, nil)
	}
	b.texts[text] = i
	return i, nil
}
