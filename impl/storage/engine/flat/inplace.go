package flat

import (
	"encoding/binary"
	"errors"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// This file holds the purge of Options.InPlace, which spec/PurgeInPlace.tla specifies. The purge is op
// P of the log and starts generation G. It takes these durable steps:
//
//	PurgeBegin     marker := begun(G, P), with the caller's data as of P
//	               unlink the files of one directory, one per step, and fsync it;
//	               likewise for the other directories
//	PurgeSwitch    the checkpoint says that the log is empty at P
//	PurgeComplete  marker := complete(G, P)
//
// Nothing may be applied or read from the first step to the last. Open repeats all but the first if it
// finds a begun marker, so the ops before P are never replayed.
//
// The marker is a record in the file purge.gen, because the other engines refuse a directory in which
// that file is longer than they expect. Little endian:
//
//	+0   generation   u32   G
//	+4   before       u32   the generation that G follows on this replica
//	+8   incarnation  u32   of the boundary
//	+12  state        u32   1 begun, 2 complete
//	+16  boundary     u64   P
//	+24  timestamp    i64   of the last message ever appended
//	+32  extra              the caller's data, only while the state is begun
const markerBytes = 32

// marker is the record of an in-place purge. While begun, it holds all that outlives the purge.
type marker struct {
	engine.Marker
	timestamp op.Timestamp
	extra     []byte
}

func (m *marker) encode() []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(m.Generation))
	b = binary.LittleEndian.AppendUint32(b, uint32(m.Before))
	b = binary.LittleEndian.AppendUint32(b, uint32(m.Incarnation))
	b = binary.LittleEndian.AppendUint32(b, uint32(m.State))
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Boundary))
	b = binary.LittleEndian.AppendUint64(b, uint64(m.timestamp))
	if m.State == purge.Begun {
		b = append(b, m.extra...)
	}
	return b
}

// readMarker returns the marker, whose state is purge.None if there is none.
func readMarker(o *Options) (marker, error) {
	b, err := o.read(o.genFile(), markerBytes)
	if b == nil {
		return marker{}, err
	}
	state := binary.LittleEndian.Uint32(b[12:])
	m := marker{
		Marker: engine.Marker{
			State:       purge.State(state),
			Generation:  op.Generation(binary.LittleEndian.Uint32(b)),
			Before:      op.Generation(binary.LittleEndian.Uint32(b[4:])),
			Incarnation: op.Incarnation(binary.LittleEndian.Uint32(b[8:])),
			Boundary:    op.Number(binary.LittleEndian.Uint64(b[16:])),
		},
		timestamp: op.Timestamp(binary.LittleEndian.Uint64(b[24:])),
		extra:     b[markerBytes:],
	}
	switch {
	case state != uint32(purge.Begun) && state != uint32(purge.Complete):
		return marker{}, &corrupt.Error{File: o.genFile(), Offset: 12, What: "marker state", Want: "1 or 2", Got: state}
	case m.Incarnation != o.Identity.Incarnation:
		return marker{}, &corrupt.Error{File: o.genFile(), Offset: 8, What: "incarnation of the boundary", Want: o.Identity.Incarnation, Got: m.Incarnation}
	}
	return m, nil
}

// openInPlace opens the messages of the marker's generation. If its purge has only begun, it finishes
// that without reading any message or bookmark.
func (e *Engine) openInPlace(r *engine.Report) error {
	m, err := readMarker(&e.o)
	if err != nil {
		return err
	}
	if m.State == purge.Complete && e.cp.applied < m.Boundary {
		return &corrupt.Error{File: e.o.checkpointFile(), What: "op of the checkpoint after " + m.String(), Want: fmt.Sprintf("at least %d", m.Boundary), Got: e.cp.applied}
	}
	if m.State == purge.Begun && e.cp.applied > m.Boundary {
		return &corrupt.Error{File: e.o.checkpointFile(), What: "op of the checkpoint during " + m.String(), Want: fmt.Sprintf("at most %d", m.Boundary), Got: e.cp.applied}
	}
	if m.Boundary < e.cp.boundary() {
		return &corrupt.Error{File: e.o.genFile(), What: "op of the last purge", Want: e.cp.boundary(), Got: m.Boundary}
	}
	if err := e.o.syncDirs(); err != nil {
		return err
	}
	r.Marker = m.Marker
	e.useInPlace(e.cp, m.Marker)
	if m.State != purge.Begun {
		return e.loadSegments(r)
	}
	found := e.facts
	if found.Applied < m.Boundary {
		found.Generation = m.Before
	}
	r.Resumed = &found
	t := e.newErase(m)
	t.steps = t.steps[1:]
	r.Did, err = runAll(t)
	return err
}

// checkMarkOps returns corruption unless the loaded bookmarks are those of an in-place engine's checkpoint.
func (e *Engine) checkMarkOps() error {
	if want, got := e.cp.markOps(), e.marks.sumOfOps(); want != 0 && got != want {
		what := fmt.Sprintf("sum of the ops that have set the bookmarks as of op %d", e.cp.applied)
		return &corrupt.Error{File: e.o.Dir + "/bookmarks", What: what, Want: want, Got: got}
	}
	return nil
}

// useInPlace sets the engine's state to checkpoint cp of the generation that m starts.
func (e *Engine) useInPlace(cp checkpoint, m engine.Marker) {
	e.cp = cp
	e.facts = engine.Facts{
		Incarnation: e.o.Identity.Incarnation, Generation: m.Generation, Boundary: m.Boundary, Settled: cp.settled(),
		Applied: cp.applied, Front: max(cp.applied, m.Boundary), Start: cp.start, End: cp.end, LastTimestamp: cp.timestamp,
	}
}

// erase is an in-place purge in progress.
type erase struct {
	e      *Engine
	o      *Options // a failed fsync returns vfs.ErrUnsure
	marker marker
	cp     checkpoint // of the new generation
	steps  []func() (over bool, did observe.Action, err error)
}

// purgeInPlace returns the task of the purge at op n, which must be the next op, to generation g.
func (e *Engine) purgeInPlace(n op.Number, g op.Generation, extra []byte) engine.Task {
	f := &e.facts
	if n != f.Applied+1 && n != f.Applied {
		panic(fmt.Sprintf("flat: purge at op %d is out of order; the last applied op is %d", n, f.Applied))
	}
	return e.newErase(marker{
		Marker:    engine.Marker{State: purge.Begun, Generation: g, Before: f.Generation, Incarnation: f.Incarnation, Boundary: n},
		timestamp: f.LastTimestamp, extra: extra,
	})
}

func (e *Engine) newErase(m marker) *erase {
	t := &erase{e: e, o: e.o.fenced(), marker: m, cp: checkpoint{applied: m.Boundary, timestamp: m.timestamp, extra: m.extra}}
	t.cp.setInPlace(m.Generation, m.Boundary, 1)
	t.steps = append(t.steps, t.begin)
	t.clear("purge.segment.unlink", "purge.segment.dirsync", e.o.segments())
	for _, kind := range []op.ConsumerKind{op.Consumer, op.Group} {
		t.clear("purge.bookmark.unlink", "purge.bookmark.dirsync", e.o.bookmarks(kind))
	}
	t.steps = append(t.steps, t.reset, t.complete)
	return t
}

// Step implements engine.Task. It takes the next step of the purge.
func (t *erase) Step() (done bool, did observe.Action, err error) {
	over, did, err := t.steps[0]()
	if err != nil {
		return false, "", fmt.Errorf("flat: purge at op %d: %w", t.marker.Boundary, err)
	}
	if over {
		t.steps = t.steps[1:]
	}
	return len(t.steps) == 0, did, nil
}

func (t *erase) begin() (bool, observe.Action, error) {
	e := t.e
	if err := t.o.write("purge.begin", t.o.genFile(), t.marker.encode()); err != nil {
		return false, "", err
	}
	pending := t.marker.Marker
	e.facts.Pending, e.facts.Front = &pending, max(e.facts.Front, pending.Boundary)
	e.task, e.wiping = nil, true
	e.wiped++
	return true, observe.PurgeBegin, nil
}

// clear adds the steps that durably empty a directory.
func (t *erase) clear(unlink, sync vfs.Label, dir string) {
	var names []string // still to be removed
	list := func() (_ bool, _ observe.Action, err error) {
		names, err = t.o.FS.List(dir)
		return true, "", err
	}
	remove := func() (bool, observe.Action, error) {
		if len(names) == 0 {
			return true, "", t.o.FS.SyncDir(sync, dir)
		}
		// An unlink that reported a failure may have taken effect.
		if err := t.o.FS.Remove(unlink, dir+"/"+names[0]); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, "", err
		}
		names = names[1:]
		return false, "", nil
	}
	t.steps = append(t.steps, list, remove)
}

func (t *erase) reset() (bool, observe.Action, error) {
	return true, observe.PurgeSwitch, t.o.write("purge.switch.checkpoint", t.o.checkpointFile(), t.cp.encode())
}

func (t *erase) complete() (bool, observe.Action, error) {
	e, m := t.e, t.marker
	m.State = purge.Complete
	// Open the new log first: a failure there changes nothing, but writing the marker cannot be undone.
	segs, _, err := e.openSegments(t.cp)
	if err != nil {
		return false, "", err
	}
	if err := t.o.write("purge.complete", t.o.genFile(), m.encode()); err != nil {
		segs.Close()
		return false, "", err
	}
	if e.segs != nil {
		e.segs.Close()
	}
	e.marks.forget()
	e.segs, e.mark, e.wiping = segs, segs.Mark(), false
	e.useInPlace(t.cp, m.Marker)
	return true, observe.PurgeComplete, nil
}
