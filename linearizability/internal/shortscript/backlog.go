package shortscript

import (
	"fmt"
	"slices"

	"purgelab/model/operation"
)

// BacklogSteps is the length of the scripts that Backlogs returns.
const BacklogSteps = 2

// backlogPowers are the powers of two around which Backlogs places its cutoffs.
var backlogPowers = []int{16, 64, 256, 1024}

// Backlogs returns a few scripts that append many messages and then purge. The purge removes
// everything, or removes or keeps about a power of two, where indexes, blocks and batches tend to end.
func (s *Space) Backlogs() (scripts []*Script) {
	const surplus = 3 // messages beyond the power of two
	for _, power := range backlogPowers {
		backlog, at := s.backlog(power + surplus)
		purges := []Step{{F: operation.Purge}, {F: operation.Purge, Ask: operation.Ask{Key: Consumer}}}
		for n := power - 1; n <= power+1; n++ {
			purges = append(purges, at.cuts(n)...)
		}
		for _, purge := range append(purges, keeping(power)) {
			scripts = append(scripts, s.continued(backlog, purge)...)
		}
	}
	return scripts
}

// Reclaims returns a few scripts that append a run of messages and then remove more than half of them. If
// the messages are large, a broker then rewrites or replaces the file that holds the rest. The runs have
// several lengths, so that this file is the one being written in some scripts, and a full one in others. Further
// scripts then write to the new file, before a fault makes the broker read it.
func (s *Space) Reclaims() (scripts []*Script) {
	for _, run := range []struct{ appended, removed int }{{3, 2}, {5, 3}, {13, 9}} {
		backlog, at := s.backlog(run.appended)
		for _, cut := range at.cuts(run.removed) {
			scripts = append(scripts, s.continued(backlog, cut)...)
			if run.appended == 5 {
				erase, _ := at.withPosition(Step{F: operation.EraseMessage}, at.messages[run.removed].Offset)
				scripts = slices.Concat(scripts, s.continued(backlog, cut, at.appends()[0]), s.continued(backlog, cut, erase))
			}
		}
	}
	backlog, at := s.backlog(5)
	remove := func(f string, n int) Step {
		step, _ := at.withPosition(Step{F: f}, at.messages[n].Offset) // the position of a message has a name
		return step
	}
	second := remove(operation.DeleteMessage, 1)
	scripts = append(scripts, s.continued(backlog, keeping(2))...)
	scripts = append(scripts, s.continued(backlog, second, remove(operation.DeleteMessage, 2), remove(operation.DeleteMessage, 3))...)
	for _, cut := range at.cuts(3) {
		scripts = append(scripts, s.continued(backlog, remove(operation.EraseMessage, 1), cut)...)
	}
	return scripts
}

// backlog returns the script that appends n messages in one step, and the state after it.
func (s *Space) backlog(n int) (*Script, *state) {
	empty := s.stateAfter(emptyScript(""))
	first := empty.appends()[0]
	first.Ask.Payloads = empty.newMessages(n)
	backlog := &Script{previous: emptyScript(""), edge: &edge{step: first, reply: &empty.replies(first)[0]}, path: fmt.Sprint("backlog ", n)}
	return backlog, s.stateAfter(backlog)
}

// cuts returns each kind of request that removes the n oldest messages by a position.
func (at *state) cuts(n int) (steps []Step) {
	for _, f := range []string{operation.DeleteRecords, operation.Purge} {
		if step, ok := at.withPosition(Step{F: f}, at.messages[n].Offset); ok {
			steps = append(steps, step)
		}
	}
	return steps
}

func keeping(n int) Step {
	return Step{F: operation.Purge, Ask: operation.Ask{Keep: new(uint32(n))}, Place: Inside}
}

// continued returns the script with further steps, or nothing if the broker lacks one of them.
func (s *Space) continued(script *Script, steps ...Step) []*Script {
	for _, step := range steps {
		if !s.supports(step) {
			return nil
		}
		request := operation.Op{F: step.F, Ask: step.Ask}
		script = &Script{previous: script, edge: &edge{step: step}, path: script.path + "; " + request.DescribeRequest()}
	}
	return []*Script{script}
}
