package minimize

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/verdict"
)

// A scenario has no network or clock of its own: each step completes before the next,
// unless it is marked at-once. A run therefore has no single translation. Scenario plays
// several and returns the first that shows the same violation.

// translation holds the options for converting a simulated run into a scenario, a readable test
// script. A script cannot reproduce the run's exact timing, so the converter tries combinations of
// these options until one shows the same violation.
type translation struct {
	leader  int  // the replica that stands for the leader in faults
	atOnce  bool // steps follow each other without a pause
	early   bool // all sessions are registered first
	overlap bool // a client does not wait for the replies to other clients
	late    bool // a machine that crashes at a disk call restarts only at the end
	full    bool // messages and a bookmark are added before the run, and a message after it
	again   bool // each request is sent twice, as on a lossy or duplicating network
	outages bool // every machine loses power after each request, or with late only at the end
	behind  bool // the replica after the leader is cut off until the end, so that it may need a snapshot
}

// translations returns every combination of the options for converting a simulated run into a test
// script, such as which replica leads and whether requests overlap. The simplest come first.
func translations(replicas int) []translation {
	var out []translation
	for bits := range 256 {
		on := func(i int) bool { return bits>>i&1 != 0 }
		for leader := 1; leader <= replicas; leader++ {
			if !on(7) || replicas > 1 {
				out = append(out, translation{leader, on(0), on(1), on(2), on(3), on(4), on(5), on(6), on(7)})
			}
		}
	}
	return out
}

// Scenario converts a minimized run into the text of a scenario that violates the same
// property, and that it has played. If it finds none, the error says what the run needs and a scenario lacks.
//
// If the run has a defect, the scenario is met, and reproduces the violation with that defect. Otherwise it is not met
// until the bug is fixed.
func Scenario(ctx context.Context, name, property string, r *run.Result) (string, error) {
	if r.Abandoned() {
		return "", fmt.Errorf("a scenario cannot end a call that never returns; %s", useReplay)
	}
	var t converter
	var invalid *scenario.Error
	played, tried := 0, map[string]bool{}
	for _, w := range translations(r.Settings.Replicas) {
		t = converter{r: r, property: property, translation: w}
		t.convert()
		script := fmt.Sprint(t.steps)
		if tried[script] { // an option has changed nothing
			continue
		}
		tried[script] = true
		text, err := t.record(ctx, name)
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case err == nil:
			return t.shorten(ctx, name, text), nil
		case !errors.As(err, &invalid):
			played++
		}
	}
	if played == 0 {
		return "", fmt.Errorf("a scenario cannot describe this run: %s; %s", invalid.Text, useReplay)
	}
	return "", fmt.Errorf("none of %d translations of the run violates %s in the same way: %s; %s", played, property, t.obstacle(), useReplay)
}

// shorten removes steps without which the scenario with the given text still fails, in chunks that halve down to single
// steps, and returns the new text.
func (t *converter) shorten(ctx context.Context, name, text string) string {
	for size := len(t.steps) / 2; size > 0; size = min(size/2, len(t.steps)) {
		for end := len(t.steps); end > 0 && ctx.Err() == nil; end = min(end-size, len(t.steps)) {
			shorter := *t
			shorter.steps, shorter.listed = slices.Delete(slices.Clone(t.steps), max(end-size, 0), end), slices.Clone(t.listed)
			if less, err := shorter.record(ctx, name); err == nil {
				*t, text = shorter, less
			}
		}
	}
	return text
}

var errHolds = errors.New("the property holds")

const useReplay = "use the replay command as the regression test"

// obstacle says what the minimized run has and a scenario cannot have.
func (t *converter) obstacle() string {
	lacks := slices.Compact(slices.Sorted(slices.Values(t.omitted)))
	if tune := t.r.Settings.Tune; tune != "" {
		lacks = append(lacks, "--tune "+tune)
	}
	if t.r.Effects.PowerUnsynced > 0 {
		lacks = append(lacks, "a power loss that keeps a random part of the unsynced writes")
	}
	lacks = append(lacks, "the random timing of messages and disk work")
	return "the run has what a scenario cannot express, namely " + strings.Join(lacks, ", and ")
}

// header renders the scenario's header from the settings of the run.
func (t *converter) header(name string) string {
	s := &t.r.Settings
	var b strings.Builder
	line := func(name string, value any) { fmt.Fprintf(&b, "%s: %v\n", name, value) }
	checkpoint, segment, journal := s.Shape()
	line("scenario", name)
	line("says", t.property+" holds.")
	line("replicas", s.Replicas)
	if s.Partitions > 1 {
		line("partitions", s.Partitions)
	}
	line("design", s.Design)
	if s.Variant != "" {
		line("variant", strings.ReplaceAll(s.Variant, ",", " "))
	}
	line("messages", s.Messages)
	line("bookmarks", s.Bookmarks)
	line("checkpoint", checkpoint)
	line("segment", segment)
	line("journal", journal)
	if s.CompactOps > 0 {
		line("compact", s.CompactOps)
	}
	if slack := s.Tuned("bookmark-slack"); slack > 0 {
		line("slack", slack)
	}
	if s.Defect != "" {
		line("defect", s.Defect)
		line("red", t.property)
	} else if t.r.Causes[t.property] == "" {
		line("causes", "allowed")
	}
	if len(t.listed) > 0 {
		line("listed", strings.Join(t.listed, " "))
	}
	return b.String()
}

// list sets the violations that the scenario expects without its defect: those of the played scenario that the run shows
// for a documented cause.
func (t *converter) list(played *scenario.Result) {
	for _, x := range played.Red {
		if x.Property != t.property && !slices.Contains(t.listed, x.Property) && t.r.Causes[x.Property] != "" {
			t.listed = append(t.listed, x.Property)
		}
	}
}

// write returns the text of the test script, with the expected reply after each request. For step
// i, right[i] is a correct replica's reply, and wrong[i] is the reply with the defect enabled. The
// latter is written only if it differs.
func (t *converter) write(name string, right, wrong []string) string {
	var b strings.Builder
	b.WriteString(t.header(name) + "\n")
	for i, s := range t.steps {
		b.WriteString(s.text)
		if s.hasReply {
			fmt.Fprintf(&b, " -> %s", right[i])
			if wrong[i] != right[i] {
				fmt.Fprintf(&b, "\n!! %s", wrong[i])
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// record plays the steps, and returns the scenario's text if it violates the same property as the run.
func (t *converter) record(ctx context.Context, name string) (string, error) {
	if t.r.Settings.Defect == "" {
		return t.recordRegression(ctx, name)
	}
	return t.recordDefect(ctx, name)
}

// recordDefect is record for a run with a defect. It plays the steps with the defect and without, to fill in the replies.
func (t *converter) recordDefect(ctx context.Context, name string) (string, error) {
	right, wrong := make([]string, len(t.steps)), make([]string, len(t.steps))
	for i := range t.steps {
		right[i], wrong[i] = scenario.AnyAnswer, scenario.AnyAnswer
	}
	play := func(defective bool) (*scenario.Result, error) {
		s, err := scenario.Parse(name+".txt", t.write(name, right, wrong))
		if err != nil {
			return nil, err
		}
		return scenario.Play(ctx, s, s.Ways()[0], defective), nil
	}
	good, err := play(false)
	if err != nil {
		return "", err
	}
	if len(good.Unfired) > 0 {
		// A scenario fails if one of its faults never fires. Keep only the step's pause.
		for _, i := range slices.Backward(good.Unfired) {
			if strings.HasSuffix(t.steps[i].text, " at-once") {
				t.steps = slices.Delete(t.steps, i, i+1)
			} else {
				t.steps[i].text = "wait 150 at-once"
			}
		}
		return t.recordDefect(ctx, name)
	}
	t.list(good)
	bad, err := play(true)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(bad.Red, func(x verdict.Result) bool { return x.Property == t.property }) {
		return "", errHolds
	}
	right, wrong = good.Answers, bad.Answers
	for _, defective := range []bool{false, true} {
		r, err := play(defective)
		if err != nil {
			return "", err
		}
		if why := r.Trouble(); why != "" {
			return "", fmt.Errorf("the scenario does not reproduce the run: %s", why)
		}
	}
	return t.write(name, right, wrong), nil
}
