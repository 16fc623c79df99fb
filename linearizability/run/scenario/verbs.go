package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// A verb is the first word of a step in a scenario file.
type verb struct {
	answers bool
	asks    bool // the answer is a reply to a client
	read    func(r *reader, s *Scenario, client int) (func(*partition) string, error)
}

var verbs map[string]verb

func init() {
	asked := func(of func(*reader) (func(*partition, *client) *op.Request, error)) verb {
		return verb{true, true, func(r *reader, s *Scenario, client int) (func(*partition) string, error) {
			return readAsk(r, s, client, of)
		}}
	}
	// onNode makes a verb that takes one machine.
	onNode := func(answers bool, rest func(*reader) (func(*partition, *node) string, error)) verb {
		return verb{answers, false, func(r *reader, s *Scenario, _ int) (func(*partition) string, error) {
			id, err := r.replica(s)
			if err != nil {
				return nil, err
			}
			do, err := rest(r)
			if err != nil {
				return nil, err
			}
			return func(w *partition) string { return do(w, w.nodes[id]) }, nil
		}}
	}
	// onNodes makes a verb that takes one machine or "all".
	onNodes := func(rest func(*reader) (func(*partition, *node) string, error)) verb {
		one := onNode(false, rest)
		return verb{read: func(r *reader, s *Scenario, client int) (func(*partition) string, error) {
			if !r.flag("all") {
				return one.read(r, s, client)
			}
			do, err := rest(r)
			return func(w *partition) string {
				for _, n := range w.nodes[1:] {
					do(w, n)
				}
				return ""
			}, err
		}}
	}
	plain := func(answers bool, do func(*partition, *client) string) verb {
		return verb{answers, answers, func(_ *reader, _ *Scenario, client int) (func(*partition) string, error) {
			return func(w *partition) string { return do(w, w.clients[client]) }, nil
		}}
	}
	verbs = map[string]verb{
		"register":        asked(fixed(op.Request{Kind: op.Register})),
		"append":          asked(readAppend),
		"poll":            asked(readPoll),
		"store":           asked(readStore),
		"delete-bookmark": asked(withKey(op.DeleteBookmark)),
		"bookmark":        asked(withKey(op.GetBookmark)),
		"earliest":        asked(fixed(op.Request{Kind: op.ListOffsets, Which: op.EarliestOffset})),
		"latest":          asked(fixed(op.Request{Kind: op.ListOffsets, Which: op.LatestOffset})),
		"delete-records":  asked(readDelete),
		"purge":           {answers: true, asks: true, read: readPurgeStep},
		"repeat":          asked(readRepeat),

		"begin":   {read: readBegin(false)},
		"delay":   {read: readBegin(true)},
		"arrive":  plain(false, (*partition).arrive),
		"end":     plain(true, (*partition).end),
		"give-up": plain(false, func(w *partition, c *client) string { w.giveUp(c); return "" }),

		"crash":      onNodes(readCrash(false)),
		"power-loss": onNodes(readCrash(true)),
		"trials":     onNodes(fixedNode((*partition).startTrials)),
		"restart":    onNodes(fixedNode((*partition).restart)),
		"arm":        onNode(false, readArm),
		"fault":      onNode(false, readFault),
		"mend":       onNode(false, fixedNode((*partition).mend)),
		"isolate":    onNode(false, fixedNode(func(w *partition, n *node) string { w.Isolate(n.ID); return "" })),
		"withhold":   onNode(false, fixedNode(func(_ *partition, n *node) string { n.uninformed = true; return "" })),
		"heal":       plain(false, func(w *partition, _ *client) string { w.heal(); return "" }),
		"leader":     onNode(true, fixedNode(func(w *partition, n *node) string { return w.elect(n.ID) })),
		"look":       onNode(true, fixedNode((*partition).look)),
		"files":      onNode(true, readFiles),
		"rot":        onNode(true, readRot),
		"wait":       {read: readWait},
		"recreate":   {read: readRecreate},
		"delete":     plain(false, func(w *partition, _ *client) string { w.remove(); return "" }),

		"replace-disk": {read: readReplace(onNode(false, fixedNode(func(w *partition, n *node) string { w.replace(n); return "" })))},
		"member":       onNode(true, fixedNode((*partition).memberOf)),
		"force":        {answers: true, read: readForce},

		"purge-topic": {answers: true, read: readPurgeTopic},

		"take": {answers: true}, // parsed by readTake
	}
}

func verbNames() []string {
	var out []string
	for name := range verbs {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

func (r *reader) replica(s *Scenario) (int, error) {
	w, err := r.next("a replica")
	if err != nil {
		return 0, err
	}
	id, e := strconv.Atoi(strings.TrimPrefix(w.text, "r"))
	if !strings.HasPrefix(w.text, "r") || e != nil || id < 1 || id > s.Replicas {
		return 0, r.bad(w.column, "replica %q: must be r1 to r%d", w.text, s.Replicas)
	}
	return id, nil
}

func fixedNode(do func(*partition, *node) string) func(*reader) (func(*partition, *node) string, error) {
	return func(*reader) (func(*partition, *node) string, error) { return do, nil }
}

func readCrash(power bool) func(*reader) (func(*partition, *node) string, error) {
	return func(r *reader) (func(*partition, *node) string, error) {
		all := false
		if v, ok := r.option("keep"); ok {
			if all = v.text == "all"; !power || !all && v.text != "none" {
				return nil, r.bad(v.column, "keep %q: must be none or all, and applies only to power-loss", v.text)
			}
		}
		return func(w *partition, n *node) string {
			var kept crashfs.Image
			if all {
				kept = slices.Repeat(crashfs.Image{true}, n.Disk.Decisions())
			}
			w.down(n, failure(power, kept))
			return ""
		}, nil
	}
}

// failure returns the description of a machine failure to inject: a power loss if power is true, and
// otherwise a process crash. The second argument selects which unsynced writes survive a power loss.
func failure(power bool, kept crashfs.Image) host.Failure {
	if power {
		return host.PowerLoss(kept)
	}
	return host.ProcessCrash()
}

// restart boots the stopped replicas of a machine. It gives up if the machine crashes
// again.
func (w *partition) restart(n *node) string {
	downs := n.downs
	for _, x := range w.all {
		if m := x.nodes[n.ID]; m.Replica == nil && !m.refuses() && !x.deleted && n.downs == downs {
			x.boot(m)
		}
	}
	return ""
}

// readArm parses the scenario file command "arm". The command makes a replica crash or lose power
// just before or after a named disk operation.
func readArm(r *reader) (func(*partition, *node) string, error) {
	var power, after bool
	w, err := r.next("crash or power-loss")
	if err != nil {
		return nil, err
	}
	if power = w.text == "power-loss"; !power && w.text != "crash" {
		return nil, r.bad(w.column, "%q: must be crash or power-loss", w.text)
	}
	if w, err = r.next("before or after"); err != nil {
		return nil, err
	}
	if after = w.text == "after"; !after && w.text != "before" {
		return nil, r.bad(w.column, "%q: must be before or after", w.text)
	}
	label, err := r.next("the label of a disk call")
	if err != nil {
		return nil, err
	}
	if err := r.checkLabel(label); err != nil {
		return nil, err
	}
	nth := 1
	if v, ok := r.option("nth"); ok {
		if nth, err = r.number(v, 1); err != nil {
			return nil, err
		}
	}
	return func(w *partition, n *node) string {
		n.armed = failure(power, nil)
		host.Trigger{Label: label.text, Nth: nth, After: after, Fired: func() { w.fired[r.line] = true }}.Arm(n.Disk)
		return ""
	}, nil
}

// readFault parses a "fault" step, whose argument is a disk fault rule of package faultfs.
func readFault(r *reader) (func(*partition, *node) string, error) {
	w, err := r.next("a rule")
	if err != nil {
		return nil, err
	}
	column := w.column
	text := strings.TrimRight(r.text[column-1:], " ")
	r.at = len(r.list)
	for _, flag := range []string{" at-once", " optional"} {
		if rest, ok := strings.CutSuffix(text, flag); ok {
			text, r.at = rest, r.at-1
		}
	}
	rule, err := faultfs.Parse(text)
	if err != nil {
		var at int
		if _, e := fmt.Sscanf(err.Error(), "faultfs: column %d", &at); e == nil {
			column += at - 1
		}
		_, what, _ := strings.Cut(strings.TrimPrefix(err.Error(), "faultfs: "), ": ")
		return nil, r.bad(column, "%s", what)
	}
	label := word{rule.Label, column + strings.LastIndex(text, "label=") + len("label=")}
	if err := r.checkLabel(label); err != nil {
		return nil, err
	}
	return func(w *partition, n *node) string { w.addRule(n, rule, r.line); return "" }, nil
}

func readFiles(r *reader) (func(*partition, *node) string, error) {
	p, err := r.next("a file pattern")
	return func(w *partition, n *node) string { return w.count(n, p.text) }, err
}

// readRot parses a "rot" step, which gives the file and offset of a byte to corrupt. It returns the
// function that runs the step.
func readRot(r *reader) (func(*partition, *node) string, error) {
	file, err := r.next("a file")
	if err != nil {
		return nil, err
	}
	w, err := r.next("a byte offset")
	if err != nil {
		return nil, err
	}
	at, err := r.number(w, 0)
	return func(_ *partition, n *node) string {
		if n.Disk.Rot(file.text, int64(at), 1) != nil {
			return "no such byte"
		}
		return "rotten"
	}, err
}

// readReplace returns a parser for the scenario file command "replace-disk". The parser wraps v.read.
// It also marks the scenario as one that replaces disks, in which replicas may lose acknowledged
// writes.
func readReplace(v verb) func(*reader, *Scenario, int) (func(*partition) string, error) {
	return func(r *reader, s *Scenario, client int) (func(*partition) string, error) {
		s.replaces = true
		return v.read(r, s, client)
	}
}

func readForce(*reader, *Scenario, int) (func(*partition) string, error) {
	return func(w *partition) string {
		if w.Plane == nil {
			return "nobody lost its memory"
		}
		return w.force()
	}, nil
}

func readRecreate(_ *reader, s *Scenario, _ int) (func(*partition) string, error) {
	s.recreate++
	return func(w *partition) string { w.recreate(); return "" }, nil
}

// readWait parses a "wait" step, and returns a function that advances simulated time by the step's
// number of milliseconds.
func readWait(r *reader, _ *Scenario, _ int) (func(*partition) string, error) {
	w, err := r.next("milliseconds")
	if err != nil {
		return nil, err
	}
	ms, err := r.number(w, tickMillis)
	return func(w *partition) string { w.until(ms/tickMillis, never); return "" }, err
}
