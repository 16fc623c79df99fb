package lostwrite

import (
	"maps"
	"path"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/crashfs"
)

// A recorder follows all disks of one repetition. It either records them, or carries out an experiment.
type recorder struct {
	cluster *sim.Cluster
	// calls and outages count the disk calls and the power losses. Their numbers are the same in all repetitions, up to the
	// first change that an experiment spares.
	calls, outages int

	experiment *experiment

	search *Search
	// losses holds the power losses that may have caused the failure, and current the one in progress if it is among them.
	losses  []*loss
	current *loss
	syncs   syncs
	files   map[stack]string // see kindOf
}

func newRecorder(s *Search) *recorder {
	return &recorder{search: s, syncs: syncs{}, files: map[stack]string{}}
}

// An experiment lets the changes of some calls survive one power loss, and all changes survive the later ones.
type experiment struct {
	loss   int
	spared map[int]bool // by the number of the call
	timing int          // the argument of sim.Cluster.Jitter at that power loss
}

// A call is one mutating disk call, or an append to a write buffer. In an experiment it has only its number.
type call struct {
	crashfs.Call
	recorder *recorder
	number   int
	at       int64
	stack    stack
	previous *call // on the same disk
	// failedSync is the failed fsync that has doomed its changes, or nil.
	failedSync *call
	// buffered is set if it is an append to a write buffer, and flushes holds the appends that it writes out.
	buffered bool
	flushes  []*call
}

// A loss is one power loss, one eviction after a failed fsync, or one loss of write buffers.
type loss struct {
	number, replica int
	at              int64
	trial           bool
	cause           crashfs.Cause
	last            *call // of its disk
	unsynced        map[*call][]crashfs.Unsynced
	dropped         map[*call][]int64 // see powerfs.Witnessed
}

func inOrder(a, b *call) int { return a.number - b.number }

func (l *loss) droppedCalls() []*call { return slices.SortedFunc(maps.Keys(l.dropped), inOrder) }

// witness is a sim.Witness.
func (r *recorder) witness(c *sim.Cluster, machine int) crashfs.Witness {
	r.cluster = c
	return &disk{recorder: r, replica: machine, unsynced: map[string][]*call{}}
}

func (r *recorder) now() int64 { return r.cluster.Now() / sim.Millisecond }

// disk is the witness of one disk, or of a copy of one.
type disk struct {
	*recorder
	replica int
	trial   bool
	last    *call
	// unsynced holds the calls that an fsync of each file or directory would make durable.
	unsynced map[string][]*call
	buffers  []*buffer // those that are not empty
}

// Called implements crashfs.Witness.
func (d *disk) Called(made crashfs.Call) crashfs.Origin {
	c := d.newCall(made)
	c.flushes = d.flushedBy(made)
	if d.experiment == nil {
		d.follow(c)
	}
	return c
}

func (d *disk) newCall(made crashfs.Call) *call {
	d.calls++
	c := &call{recorder: d.recorder, number: d.calls}
	if d.experiment == nil {
		c.Call, c.at, c.stack, c.previous = made, d.now(), callers(), d.last
		d.last = c
	}
	return c
}

// follow keeps track of which fsync covers which change.
func (d *disk) follow(c *call) {
	add := func(path string) { d.unsynced[path] = append(d.unsynced[path], c) }
	switch c.Op {
	case "sync", "syncdir":
		for _, change := range d.unsynced[c.Path] {
			if len(change.flushes) == 0 {
				d.syncs.add(d.kindOf(change), c)
			}
			for _, w := range change.flushes {
				d.syncs.add(d.kindOf(w), c)
			}
		}
		delete(d.unsynced, c.Path)
	case crashfs.FailedSync, crashfs.FailedSyncDir:
		for _, change := range d.unsynced[c.Path] {
			change.failedSync = c
		}
		delete(d.unsynced, c.Path)
	case "write", "truncate":
		add(c.Path)
	case "link":
		add(path.Dir(c.To))
	case "rename":
		d.unsynced[c.To] = d.unsynced[c.Path]
		delete(d.unsynced, c.Path)
		add(path.Dir(c.To))
	case "remove":
		delete(d.unsynced, c.Path)
		add(path.Dir(c.Path))
	default:
		add(path.Dir(c.Path))
	}
}

// Copied implements crashfs.Witness.
func (d *disk) Copied(to *crashfs.Disk) crashfs.Witness {
	copied := *d
	copied.trial, copied.unsynced = true, make(map[string][]*call, len(d.unsynced))
	for path, calls := range d.unsynced {
		copied.unsynced[path] = slices.Clip(calls)
	}
	copied.loseBuffers(to) // the copy has no process
	return &copied
}

// Drops implements crashfs.Witness.
func (d *disk) Drops(before *crashfs.Disk, cause crashfs.Cause) {
	switch cause {
	case crashfs.Exit:
		d.loseBuffers(before)
		return
	case crashfs.Outage:
		clear(d.unsynced)
	}
	d.current = d.beginLoss(cause)
	if d.current == nil {
		return
	}
	for _, part := range before.Unsynced() {
		if c, ok := part.Origin.(*call); ok {
			d.current.unsynced[c] = append(d.current.unsynced[c], part)
		}
	}
}

// beginLoss counts a loss. It returns nil in an experiment, and for a loss that cannot have caused the failure.
func (d *disk) beginLoss(cause crashfs.Cause) *loss {
	d.outages++
	if e := d.experiment; e != nil {
		if d.outages == e.loss {
			d.cluster.Jitter(e.timing)
		}
		return nil
	}
	// A trial recovery is judged at once.
	if s := d.search; d.now() > s.At || d.trial && (d.now() != s.At || s.Replica != 0 && d.replica != s.Replica) {
		return nil
	}
	l := &loss{
		number: d.outages, replica: d.replica, at: d.now(), trial: d.trial, cause: cause, last: d.last,
		unsynced: map[*call][]crashfs.Unsynced{}, dropped: map[*call][]int64{},
	}
	d.losses = append(d.losses, l)
	return l
}

// Survives implements crashfs.Origin.
func (c *call) Survives(offset int64, drawn bool) bool {
	r := c.recorder
	if e := r.experiment; e != nil {
		return drawn || r.outages > e.loss || r.outages == e.loss && e.spared[c.number]
	}
	if l := r.current; l != nil && !drawn && l.unsynced[c] != nil {
		l.dropped[c] = append(l.dropped[c], offset)
	}
	return drawn
}
