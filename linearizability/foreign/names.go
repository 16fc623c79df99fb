package foreign

import (
	"math"
	"strconv"
	"strings"

	"purgelab/linearizability/foreign/form"
	"purgelab/linearizability/internal/fields"
)

// names assigns numbers to the names of processes or partitions. A name that is itself a number
// should keep that number, so the free numbers are known only after all files are read. Until then,
// each name has a provisional index.
type names struct {
	all     []numberedName
	scope   string
	indexes map[string]int // provisional index of each name in the current scope
}

type numberedName struct {
	scope, text string
	number      int
	numeric     bool // the name is itself a number
}

// newScope starts a new namespace: names registered from now on are distinct from equal names
// registered earlier.
func (n *names) newScope(scope string) { n.scope, n.indexes = scope, nil }

// index registers a name and returns its provisional index. If the name is itself a number between
// lowest and highest, it will keep that number unless another name has taken it.
func (n *names) index(text string, lowest, highest int64) int {
	if i, ok := n.indexes[text]; ok {
		return i
	}
	if n.indexes == nil {
		n.indexes = map[string]int{}
	}
	text = strings.Clone(text)
	number, err := strconv.ParseInt(fields.Integral(text), 10, 64)
	i := len(n.all)
	if canonical := strconv.FormatInt(number, 10); err == nil && canonical != text {
		i = n.index(canonical, lowest, highest)
	} else {
		n.all = append(n.all, numberedName{n.scope, text, int(number), err == nil && lowest <= number && number <= highest})
	}
	n.indexes[text] = i
	return i
}

// assign gives every name its final number: the name itself if that is a free number, and otherwise
// the lowest free one. It returns the names by number, with their scopes if qualified is set.
func (n *names) assign(qualified bool) map[int]string {
	byNumber := map[int]string{}
	take := func(x *numberedName) bool {
		if _, taken := byNumber[x.number]; taken {
			return false
		}
		byNumber[x.number] = x.text
		if qualified {
			byNumber[x.number] += " of " + x.scope
		}
		return true
	}
	var rest []*numberedName
	for i := range n.all {
		if x := &n.all[i]; !x.numeric || !take(x) {
			rest = append(rest, x)
		}
	}
	free := 0
	for _, x := range rest {
		x.number = free
		for !take(x) {
			x.number++
		}
		free = x.number + 1
	}
	return byNumber
}

func (n *names) number(index int) int { return n.all[index].number }

// process returns the index of the process that v names.
func (r *Reader) process(v *form.Value) (int, error) {
	if _, named := v.Name(); !named && v.Kind != form.Number || v.Text == "" {
		return 0, v.Errorf("process: expected a number or a name, got %s", v)
	}
	return r.processes.index(v.Text, math.MinInt, math.MaxInt), nil
}
