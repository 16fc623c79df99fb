package foreign

import (
	"math"
	"strconv"
	"strings"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
)

// names maps the process or partition names in history files to integer IDs. A name such as "7"
// should get the ID 7, so other names cannot get IDs until all files are read. Until then, each
// name is known by its index in a list.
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

// index adds a process or partition name to the list, if it is new, and returns its index there.
// Final IDs are assigned later. A numeric name in the range lowest to highest then gets its own
// value as its ID, unless that ID is taken.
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

// assign gives each process or partition name its final integer ID. A numeric name gets its own
// value, unless that is taken. Every other name gets the lowest unused ID. assign returns the names
// by ID. If qualified is set, each name is followed by the file that it came from.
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

// process parses v, the field of a history event that identifies the client, as a number or a name.
// It returns that client's index in the reader's list of processes.
func (r *Reader) process(v *form.Value) (int, error) {
	if _, named := v.Name(); !named && v.Kind != form.Number || v.Text == "" {
		return 0, v.Errorf("process: expected a number or a name, got %s", v)
	}
	return r.processes.index(v.Text, math.MinInt, math.MaxInt), nil
}
