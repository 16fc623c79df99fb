package crashpoints

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

const (
	// timeoutTicks limits every wait. It exceeds the time for which a leader keeps a snapshot on offer.
	timeoutTicks = 1000
	// removalTicks exceeds the delay from a deletion to its checkpoint, during which a replica counts as idle.
	removalTicks = 12
	// caseTicks bounds a whole case.
	caseTicks = 10 * timeoutTicks
	// outageTicks is how long a lasting fault stays active if it makes the partition unavailable. That is
	// long enough for a leader to step down.
	outageTicks = 40
)

// await runs the cluster until pending returns "", and fails the case after a timeout. Any other result of
// pending says what is still missing.
//
// This is the liveness check. await ends a lasting fault only if the healthy machines have no quorum.
// Otherwise the cluster must make progress while the fault is active.
func (c *cluster) await(pending func() string) {
	for waited := 0; c.err == nil; waited++ {
		why := pending()
		switch {
		case why == "":
			return
		case c.noQuorumTicks >= outageTicks && c.heal():
			waited = 0
		case waited == timeoutTicks || c.ticks >= caseTicks:
			if c.faulty() {
				why += ", although a healthy majority is connected"
			}
			c.failf("stuck: %s", why)
		}
		c.tick()
		if c.faulty() && !c.hasQuorum() {
			c.noQuorumTicks++
		} else {
			c.noQuorumTicks = 0
		}
	}
}

// healBlockingFaults ends the faults under which a leader cannot serve a request even with a quorum, and
// reports whether there were any. An append needs free space, which a lasting error can keep a machine
// from reclaiming. A read needs the leader's own disk or store.
func (c *cluster) healBlockingFaults(request op.Kind) bool {
	switch request {
	case op.Append:
		return c.freeSpace() || slices.ContainsFunc(c.machines, func(m *machine) bool { return m.failing() && m.full() }) && c.heal()
	case op.Poll, op.ListOffsets:
		return slices.ContainsFunc(c.machines, (*machine).failing) && c.heal()
	}
	return false
}

// faulty reports whether a lasting fault is active.
func (c *cluster) faulty() bool {
	return slices.ContainsFunc(c.machines, func(m *machine) bool { return m.lasting != nil })
}

func (m *machine) failing() bool { return m.lasting != nil && m.lasting.Kind == LastingError }

// healthy reports whether the machine is connected and has no lasting fault.
func (m *machine) healthy() bool { return !m.isolated && m.lasting == nil }

// hasQuorum reports whether the healthy machines can serve the partition. They must be a majority of the
// voters of both Raft groups, and one of them must have the log of the current incarnation. A sealed
// partition has no quorum, because it needs a report from every machine.
func (c *cluster) hasQuorum() bool {
	voters, hasLog := 0, false
	for _, m := range c.machines {
		if !m.healthy() || !m.Up() {
			continue
		}
		v := m.Replica.View()
		if v.Sealed {
			return false
		}
		if hasLog = hasLog || !v.Copying; !v.Joining && !m.plane.Joining() {
			voters++
		}
	}
	return hasLog && 2*voters > len(c.machines)
}

// awaitIdle waits until the healthy machines have no work left. If untilFault is true, it returns as soon
// as a fault is injected, so that the next request races with the recovery.
func (c *cluster) awaitIdle(untilFault bool) {
	idle, began := false, c.ticks
	c.await(func() string {
		// A machine whose calls keep failing stays in the group, and may keep the others busy.
		if untilFault && c.newFault || c.ticks > began+outageTicks && slices.ContainsFunc(c.machines, (*machine).failing) {
			return ""
		}
		why := c.pendingWork()
		idle = why == ""
		return why
	})
	if idle && c.injected > 0 && c.injected == len(c.points) && !c.faulty() {
		c.recording = false // the recovery is complete
	}
}

// pendingWork describes work that a healthy machine has left, or returns "".
func (c *cluster) pendingWork() string {
	planeLeader, leader := c.planeLeader(), c.leader()
	switch {
	case c.ticks < c.checkpointDueAt:
		return "a checkpoint is due"
	case planeLeader == nil:
		return "the metadata plane has no leader"
	case leader == nil:
		return "the partition has no leader"
	case !c.hasQuorum():
		return "no majority serves the partition"
	}
	lead, planned := leader.Replica.View(), planeLeader.planned()
	views := make([]replica.View, 0, 3)
	for _, m := range c.machines {
		switch {
		case !m.healthy() || m != leader && (m.diskFull || m.full() && m.store.Capacity != 0): // a follower without room gets no appends
			continue
		case !m.Up() || m.plane.Joining() || m.plane.View().Applied < max(m.minMetaOp, planeLeader.plane.View().Applied) || planned.Sealed:
			return fmt.Sprintf("machine %d has not caught up with the metadata plane", m.ID)
		}
		v := m.Replica.View()
		if err := host.CaughtUp(v, lead); err != nil {
			return err.Error()
		}
		if v.Facts.Applied != v.Last || v.Facts.Settled < planned.Highest() || !v.Idle || len(m.calls)+len(m.held) > 0 || m.needsSweep {
			return fmt.Sprintf("replica %d has work left: it has applied op %d of %d, and settled intent %d of %d", m.ID, v.Facts.Applied, v.Last, v.Facts.Settled, planned.Highest())
		}
		views = append(views, v)
	}
	var why string
	c.inspect(func() {
		for i := 0; i < len(views) && why == ""; i++ {
			if why = c.machine(views[i].ID).unreclaimed(&views[i]); why != "" {
				why = fmt.Sprintf("replica %d %s", views[i].ID, why)
			}
		}
	})
	return why
}

// unreclaimed describes the deleted data that an idle replica has not removed, or returns "".
func (m *machine) unreclaimed(v *replica.View) string {
	dir := host.Dir(0, v.Incarnation)
	if why := m.Unfinished(dir, v, true); why != "" {
		return why
	}
	if m.store != nil && !m.full() {
		if why := host.StoreAtRest(m.store, 0, v); why != "" {
			return "has a store whose " + why
		}
	}
	if v.Facts.Start == v.Facts.End && m.overflow != nil && m.overflow.Full() {
		return "has no messages, but its store is still full"
	}
	// The journal is the only copy beside a volatile store, and is never compacted.
	if v.Facts.Start == v.Facts.End && !m.cluster.profile.volatile {
		if file := m.findMessage(dir); file != "" {
			return "has no messages, but keeps deleted ones in " + file
		}
	}
	return ""
}

// findMessage returns a file below dir that holds a message, or "". It reads the files directly.
func (m *machine) findMessage(dir string) string {
	for _, name := range m.List(dir, "") {
		file := path.Join(dir, name)
		if strings.HasSuffix(name, "/") {
			if file = m.findMessage(file); file != "" {
				return file
			}
		} else if h, data, err := framed.ReadFile(m.Disk.FS(), file); err == nil && h.Close() == nil && bytes.Contains(data, []byte(payloadMark)) {
			return file
		}
	}
	return ""
}
