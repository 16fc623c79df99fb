package replica

import (
	"fmt"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// UnmatchedError means that the on-disk record of an unfinished purge (its marker) disagrees with
// the log: the op that the marker names is not that purge. Either the marker belongs to another log,
// or the log was lost. The replica cannot tell which, so it neither uses nor repairs its state.
type UnmatchedError struct {
	Marker engine.Marker
	Got    string // what was found instead of the purge
}

func (e *UnmatchedError) Error() string {
	return fmt.Sprintf("suspect: purge marker %v does not match the log: expected the purge to generation %d at op %d, found %s",
		e.Marker, e.Marker.Generation, e.Marker.Boundary, e.Got)
}

// checkMarker verifies at startup that an interrupted purge agrees with the log. The purge saved
// its op number and generation on disk when it began. The log entry with that number must be a
// purge to that generation.
func (m *member) checkMarker(f *engine.Facts) error {
	switch found := &m.report.Engine; {
	case found.Resumed != nil:
		return m.ops.matchMarker(found.Marker)
	case f.Pending == nil || !m.design.LogsPurges:
		return nil
	case f.Pending.Boundary <= f.Applied:
		return &UnmatchedError{*f.Pending, fmt.Sprintf("a checkpoint of op %d", f.Applied)}
	}
	return m.ops.matchMarker(*f.Pending)
}

// matchMarker returns an error unless the log has the purge that m names.
func (l *opLog) matchMarker(m engine.Marker) error {
	es, err := l.entries(m.Boundary, m.Boundary+1)
	if err != nil {
		return err
	}
	e := &es[0]
	if e.Type != raftlog.Normal || len(e.Data) == 0 {
		return &UnmatchedError{m, "an entry without a request"}
	}
	c, err := decodeCommand(e.Op, e.Data)
	switch {
	case err != nil:
		return err
	case c.Request.Kind != op.Purge:
		return &UnmatchedError{m, c.Request.Kind.String()}
	case c.Request.Intent != m.Generation:
		return &UnmatchedError{m, fmt.Sprintf("a purge to generation %d", c.Request.Intent)}
	}
	return nil
}
