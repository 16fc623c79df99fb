package minimize

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/verdict"
)

// If a run has no defect, its bug is in the replica itself, and this build cannot tell what a correct replica would do. The
// scenario therefore states nothing that it has only seen with the bug. Its answers are open, its faults need not fire, and
// it lists no violation. It fails only by violating a property.

// maxQuoted is the number of characters of the violation that the scenario's comment has room for.
const maxQuoted = 300

// recordRegression plays the steps as a regression test, and returns its text if it violates the run's property.
func (t *converter) recordRegression(ctx context.Context, name string) (string, error) {
	header, steps := t.header(name), t.openSteps()
	s, err := scenario.Parse(name+".txt", header+steps)
	if err != nil {
		return "", err
	}
	if !t.withinFaultModel() {
		return "", errors.New("a correct replica might fail too")
	}
	played := scenario.Play(ctx, s, s.Ways()[0], false)
	i := slices.IndexFunc(played.Red, func(x verdict.Result) bool { return x.Property == t.property })
	if i < 0 {
		return "", errHolds
	}
	reason, _, _ := strings.Cut(text.Reason(t.property, played.Red[i].Reason), "\n")
	return fmt.Sprintf("%s# With the bug: %s\n%s", header, excerpt.Head(reason, maxQuoted), steps), nil
}

// openSteps returns the lines after the header, with any answer allowed and every fault optional.
func (t *converter) openSteps() string {
	var b strings.Builder
	for _, s := range t.steps {
		b.WriteString("\n" + s.text)
		switch verb := s.verb(); {
		case s.hasReply:
			b.WriteString(" -> " + scenario.AnyAnswer)
		case verb == "arm" || verb == "fault":
			b.WriteString(" optional")
		}
	}
	return b.String() + "\n"
}
