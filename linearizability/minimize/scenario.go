package minimize

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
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
}

// translations returns every combination of the options for converting a simulated run into a test
// script, such as which replica leads and whether requests overlap. The simplest come first.
func translations(replicas int) []translation {
	var out []translation
	for bits := range 64 {
		on := func(i int) bool { return bits>>i&1 != 0 }
		for leader := 1; leader <= replicas; leader++ {
			out = append(out, translation{leader, on(0), on(1), on(2), on(3), on(4), on(5)})
		}
	}
	return out
}

// Scenario converts a minimized run into the text of a scenario that violates the same
// property.
func Scenario(ctx context.Context, name, property string, r *run.Result) (string, error) {
	why := "no scenario form of the run violates " + property
	for _, w := range translations(r.Settings.Replicas) {
		t := converter{r: r, property: property, translation: w}
		if t.convert(); t.unsupported != "" {
			return "", fmt.Errorf("scenario: %s", t.unsupported)
		}
		text, err := t.record(ctx, name)
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case err == nil:
			return text, nil
		}
		why = err.Error()
	}
	return "", fmt.Errorf("scenario: %s", why)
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
	if s.Defect != "" {
		line("defect", s.Defect)
		line("red", t.property)
	} else {
		line("listed", t.property)
	}
	return b.String()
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

// record completes a test script that was converted from a failing simulated run. It executes the
// script to fill in the expected replies. It returns the script's text if the script violates the
// same property as the run.
func (t *converter) record(ctx context.Context, name string) (string, error) {
	right, wrong := make([]string, len(t.steps)), make([]string, len(t.steps))
	for i := range t.steps {
		right[i], wrong[i] = "?", "??"
		if t.r.Settings.Defect == "" {
			wrong[i] = "?"
		}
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
		return t.record(ctx, name)
	}
	bad := good
	if t.r.Settings.Defect != "" {
		if bad, err = play(true); err != nil {
			return "", err
		}
	}
	right, wrong = good.Answers, bad.Answers
	for _, defective := range []bool{false, t.r.Settings.Defect != ""} {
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
