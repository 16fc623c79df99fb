package crashpoints

import (
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// run runs the script, and then one more append, so that a request follows every fault.
func (c *cluster) run() {
	c.awaitIdle(true)
	c.endIncarnations()
	if begin := c.situation.begin; begin != nil && c.err == nil {
		begin(c)
	}
	last := shortscript.Step{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"last"}}}
	for i, step := range append(slices.Clip(c.script), last) {
		if event := c.situation.event; event != nil && i == c.eventAt && c.err == nil {
			c.event, c.next = true, classifySteps(c.script[i:])
			event(c)
			c.awaitIdle(true)
			c.event = false
		}
		req := (&operation.Op{F: step.F, Ask: step.Ask}).ReplicaRequest()
		req.Payloads = nil
		for _, p := range step.Ask.Payloads {
			req.Payloads = append(req.Payloads, p+payloadMark+op.Payload(strings.Repeat(".", c.profile.padding)))
		}
		switch {
		case i == len(c.script):
			c.next = "none"
		case i+1 == c.eventAt && c.situation.event != nil:
			c.next = "event"
		default:
			c.next = classifySteps(c.script[i+1:])
		}
		c.client.do(req)
		if req.Kind == op.Purge || req.Kind == op.DeleteRecords {
			c.checkpointDueAt = c.ticks + removalTicks
		}
		if !c.profile.slow() {
			c.awaitIdle(true)
		}
	}
	c.awaitIdle(false)
	c.client.readAll()
	c.finish()
}

// classifySteps names the class of the remaining steps of a script. It depends on the first step, and on
// whether a later one removes messages.
func classifySteps(rest []shortscript.Step) string {
	removes := func(step shortscript.Step) bool { return (&operation.Op{F: step.F}).Removes() }
	switch {
	case len(rest) > 0 && removes(rest[0]):
		if rest[0].F == operation.Purge || rest[0].Place == shortscript.End || rest[0].Place == shortscript.Latest {
			return "removal of all"
		}
		return "removal"
	case len(rest) > 0 && rest[0].F != operation.Append:
		return "bookmark"
	case slices.ContainsFunc(rest, removes):
		return "append and removal"
	}
	return "append"
}

// finish ends all faults and compares the replicas. It then crashes the process that had the last fault,
// cuts the power of all machines, and reads and compares the state again.
func (c *cluster) finish() {
	for c.freeSpace(); ; {
		c.healAndAwaitIdle()
		if !c.freeSpace() {
			break
		}
	}
	c.recording = false
	c.compareReplicas()
	if c.err != nil {
		return
	}
	if n := len(c.points); n > 0 {
		c.machine(c.points[n-1].Machine).stop(host.ProcessCrash())
		c.tick()
	}
	failure := host.PowerLoss(nil)
	if c.situation.policy != (replica.Policy{}) {
		failure = host.ProcessCrash() // a power loss may lose acknowledged writes, which would hide other losses
	}
	for _, m := range c.machines {
		m.stop(failure)
	}
	c.client.readAll()
	c.awaitIdle(false)
	c.compareReplicas()
}
