package tagged

import (
	"purgelab/impl/storage/engine/internal/storelog"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// messageStore holds the messages of one generation, either in segment files (segs) or in a database
// (log). Exactly one of the two fields is set, and the embedded interface refers to it.
type messageStore struct {
	messageLog
	segs *segment.Log
	log  *storelog.Log
}

// messageLog holds the methods that segment files and a log in a database have in common. Package
// segment documents them.
type messageLog interface {
	Append(n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) error
	ReadBytes(from, limit op.Offset, max, maxBytes int) ([]op.Record, error)
	FirstAt(ts op.Timestamp, start, limit op.Offset) (op.Offset, op.Timestamp, bool, error)
	BatchAt(o op.Offset) (base, end op.Offset, ok bool)
	LastOp() op.Number
	Reclaim(start op.Offset) (bool, error)
	Check() (more bool, err error)
	Close()
}

// mark identifies the point that the message log had reached when a checkpoint began, whether the
// messages are in segment files or in a database.
type mark struct {
	segs segment.Mark
	log  storelog.Mark
}

// openMessages opens the messages that checkpoint cp covers. purged is true if a purge has just
// written cp.
func (e *Engine) openMessages(cp *checkpoint, purged bool) (messageStore, segment.Report, error) {
	if e.factory.Store == nil {
		segs, report, err := segment.Open(segmentOptions(e.o, cp))
		return messageStore{messageLog: segs, segs: segs}, report, err
	}
	o := e.factory.logOptions(e.o, e.directory, cp)
	o.New, o.HighestOp, o.InUse = purged, e.o.HighestOp(), e.otherDirectories
	log := storelog.Open(o)
	return messageStore{messageLog: log, log: log}, segment.Report{}, nil
}

func (m *messageStore) now() mark {
	if m.log != nil {
		return mark{log: m.log.Mark()}
	}
	return mark{segs: m.segs.Mark()}
}

// found returns the message log's position as of the checkpoint that was loaded at startup. It must
// be called before any op is applied.
func (m *messageStore) found() mark {
	if m.log != nil {
		return m.now()
	}
	return mark{segs: m.segs.Found()}
}
