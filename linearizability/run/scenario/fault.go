package scenario

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
)

// stopped handles an error that stopped a replica. After an injected crash, the replica can be
// restarted. After a disk error, its machine loses power first, because the page cache may hold
// data that the disk does not. After any other error, the replica stays down.
func (w *partition) stopped(n *node, err error) {
	var disk *replica.DiskError
	switch {
	case errors.Is(err, vfs.ErrCrashed) && n.Disk.Crashed():
		w.down(n, n.armed)
	case errors.As(err, &disk):
		w.down(n, host.PowerLoss(nil))
		n.ended = err
	case len(w.all) > 1: // the other partitions keep running
		w.stop(n, observe.ProcessCrash)
		n.ended = err
	default:
		w.down(n, host.ProcessCrash())
		n.ended = err
	}
}

// refuses reports whether the replica stopped for a reason that a restart cannot fix.
func (n *node) refuses() bool {
	var disk *replica.DiskError
	return n.ended != nil && !errors.As(n.ended, &disk)
}

// refusesDisk reports whether the replica stopped for good because its disk is corrupt or lost writes.
func (n *node) refusesDisk() bool {
	var forgot *replica.ForgottenError
	return n.refuses() && (errors.Is(n.ended, corrupt.ErrCorrupt) || errors.As(n.ended, &forgot))
}

// down crashes a machine, with the replicas of all partitions.
func (w *cluster) down(n *node, f host.Failure) {
	n.Disk.Arm(nil)
	n.up = false
	n.downs++
	action := w.Crash(n.ID, f)
	for _, x := range w.all {
		x.stop(x.nodes[n.ID], action)
	}
	if action == observe.PowerLoss {
		for _, x := range w.all {
			x.checkSequenceLoss()
		}
	}
}

// stop stops the replica of one partition and records that in the trace.
func (w *partition) stop(n *node, action observe.Action) {
	n.Stop()
	sink{w, n.ID, w.shard}.Observe(observe.Event{Action: action})
}

// memberOf returns the output of the scenario command "member": the number of Raft member IDs that
// replica n has had, or "down".
func (w *partition) memberOf(n *node) string {
	switch {
	case n.Replica == nil:
		return "down"
	case n.Replica.View().Joining:
		return fmt.Sprintf("%d, joining", n.rejoins+1)
	}
	return fmt.Sprint(n.rejoins + 1)
}

// look returns the output of the scenario command "look": a one-line summary of replica n's contents,
// or its status, such as "down".
func (w *partition) look(n *node) string {
	switch {
	case n.refuses():
		return "refuses"
	case n.ended != nil:
		return "stopped"
	case w.deleted:
		return "deleted"
	case n.Replica == nil:
		return "down"
	}
	v := n.Replica.View()
	var b strings.Builder
	switch {
	case v.Sealed:
		return "sealed"
	case v.Copying:
		return "copying"
	case v.Joining:
		b.WriteString("joining, ")
	}
	if w.Plane != nil && n.Incarnation > 1 {
		fmt.Fprintf(&b, "incarnation %d, ", n.Incarnation)
	}
	b.WriteString(contents(n.Replica, &v))
	return b.String()
}

// contents describes a replica's offsets, messages and bookmarks.
func contents(m *replica.Replica, v *replica.View) string {
	var b strings.Builder
	f := &v.Facts
	if f.Generation > 0 {
		fmt.Fprintf(&b, "generation %d, ", f.Generation)
	}
	fmt.Fprintf(&b, "start %d, end %d:", f.Start, f.End)
	recs, err := m.Records(f.Start, int(f.End-f.Start))
	if err != nil {
		return fmt.Sprintf("%s cannot read: %v", b.String(), err)
	}
	for _, r := range recs {
		fmt.Fprintf(&b, " %s", r.Payload)
	}
	if len(recs) == 0 {
		b.WriteString(" nothing")
	}
	for _, m := range m.Bookmarks() {
		fmt.Fprintf(&b, ", %s at %d", keyName(m.Key), m.Position.Offset)
	}
	return b.String()
}

// count returns the number of files on a disk that match a pattern. The machine may be
// down.
func (w *partition) count(n *node, pattern string) string {
	fs, total := n.Disk.FS(), 0
	var walk func(dir string)
	walk = func(dir string) {
		names, err := fs.List(dir)
		if err != nil {
			return
		}
		for _, name := range names {
			full := path.Join(dir, name)
			if strings.HasSuffix(name, "/") {
				walk(full)
			} else if ok, _ := path.Match(pattern, full); ok {
				total++
			}
		}
	}
	walk(".")
	return fmt.Sprint(total)
}
