package driver_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// A trait is a bug of a fileLog, or a choice of its design.
type trait string

const (
	replays           trait = "replays its journal"
	wholeSegments     trait = "deletes only whole segments"
	appendsState      trait = "appends its state to one file"
	trustsCache       trait = "does not sync what it recovers"
	reportsErrorsLate trait = "reports the error of a cleanup in the next request"

	keepsNothing         trait = "keeps nothing on its disk"
	neverSyncs           trait = "never syncs"
	noFileSync           trait = "renames a file that it has not synced"
	bookmarkInPlace      trait = "rewrites its bookmark in place"
	failedRollDropsLater trait = "stores nothing after a failed roll"
	positionFirst        trait = "stores the position of a snapshot first"
	intentOutlivesPurge  trait = "takes appends while the intent of a purge is on its disk"
	appliesStaleOps      trait = "applies ops of an older incarnation"
	checksRangeLate      trait = "removes sealed segments before it checks an offset"
	keepsTornRecord      trait = "appends after a torn record"
	createsStateInPlace  trait = "creates its first state in place"
	neverSyncsFormat     trait = "does not sync the file that it writes at its creation"
	neverDeletes         trait = "deletes nothing"
)

// segmentMessages is the number of offsets in a segment of a fileLog.
const segmentMessages = 4

// storedState is all that a fileLog knows.
type storedState struct {
	Incarnation, Generation, Start, Bookmark vectors.Int
	Messages                                 []string
	Applied                                  int
}

func (s storedState) log() manualLog {
	return manualLog{s.Incarnation, s.Generation, s.Start, s.Bookmark, s.Messages}
}

// fileLog is a log for the feature Directory. Without a trait it is correct: each op atomically replaces the file
// "state". Its segments are empty files.
type fileLog struct {
	traits []trait
	dir    string
	now    storedState
	// unsure is set while the disk may differ from now.
	unsure, rollFailed bool
	lateError          error
}

func (l *fileLog) has(t trait) bool        { return slices.Contains(l.traits, t) }
func (l *fileLog) path(name string) string { return filepath.Join(l.dir, name) }

func (l *fileLog) sync(name string) error {
	f, err := os.Open(l.path(name))
	if err != nil || l.has(neverSyncs) {
		return errors.Join(err, f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}

func (l *fileLog) write(name string, flag int, text []byte) error {
	f, err := os.OpenFile(l.path(name), os.O_WRONLY|os.O_CREATE|flag, 0o666)
	if err != nil {
		return err
	}
	if _, err = f.Write(text); err == nil && !l.has(neverSyncs) && !l.has(noFileSync) {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (l *fileLog) save(s storedState) error {
	text, _ := json.Marshal(s) // cannot fail
	var err error
	switch {
	case l.has(keepsNothing), l.rollFailed:
	case l.has(appendsState):
		err = l.write("state", os.O_APPEND, append(text, '\n'))
	default:
		if err = l.write("state.tmp", os.O_TRUNC, text); err == nil {
			err = os.Rename(l.path("state.tmp"), l.path("state"))
		}
		if err == nil {
			err = l.sync(".")
		}
	}
	if err == nil && l.has(bookmarkInPlace) && s.Bookmark != l.now.Bookmark && s.Bookmark >= 0 {
		err = l.write("bookmark", os.O_TRUNC, []byte(strconv.Itoa(int(s.Bookmark))))
	}
	if l.unsure = err != nil; err == nil {
		l.now = s
	}
	return err
}

func (l *fileLog) open(q adapter.Request) error {
	*l = fileLog{traits: l.traits, dir: q.Dir, now: storedState{Incarnation: 1, Bookmark: -1}}
	if l.has(keepsNothing) {
		return l.replay(q.Journal)
	}
	text, err := os.ReadFile(l.path("state"))
	if errors.Is(err, fs.ErrNotExist) {
		return l.create()
	} else if err != nil {
		return err
	}
	if format, err := os.ReadFile(l.path("format")); err == nil && len(format) == 0 {
		return errors.New("unknown format")
	}
	if l.has(appendsState) {
		if text, err = l.withoutTornRecord(text); err != nil {
			return err
		} else if len(bytes.Trim(text, "\x00")) == 0 {
			return l.create()
		}
	}
	lines := bytes.Split(bytes.TrimRight(text, "\x00\n"), []byte("\n"))
	if err := json.Unmarshal(bytes.TrimLeft(lines[len(lines)-1], "\x00"), &l.now); err != nil {
		return err
	}
	if text, err := os.ReadFile(l.path("bookmark")); err == nil && len(text) == 0 {
		l.now.Bookmark = -1
	}
	if _, err := os.Stat(l.path("intent")); err == nil {
		purged := l.now
		purged.Messages, purged.Bookmark = nil, -1
		if err := l.save(purged); err != nil {
			return err
		}
		if err := l.removeIntent(); err != nil {
			return err
		}
	}
	if l.has(trustsCache) {
		return nil
	}
	return errors.Join(l.sync("state"), l.sync("."))
}

func (l *fileLog) create() error {
	if l.has(neverSyncsFormat) {
		if err := os.WriteFile(l.path("format"), []byte("1"), 0o666); err != nil {
			return err
		}
	}
	if l.has(createsStateInPlace) {
		text, _ := json.Marshal(l.now) // cannot fail
		return errors.Join(l.write("state", 0, text), l.sync("."))
	}
	return l.save(l.now)
}

// withoutTornRecord cuts off what follows the last complete line of the file "state".
func (l *fileLog) withoutTornRecord(text []byte) ([]byte, error) {
	whole := text[:bytes.LastIndexByte(text, '\n')+1]
	// A power loss can keep the end of a line, but not all of its earlier pages.
	last := bytes.LastIndexByte(bytes.TrimSuffix(whole, []byte("\n")), '\n') + 1
	if line := whole[last:]; bytes.Contains(line, []byte{0}) && !json.Valid(bytes.TrimLeft(line, "\x00")) {
		return whole[:last], os.Truncate(l.path("state"), int64(last))
	}
	if len(whole) == len(text) || l.has(keepsTornRecord) && !bytes.HasSuffix(text, []byte{0}) {
		return whole, nil
	}
	return whole, os.Truncate(l.path("state"), int64(len(whole)))
}

func (l *fileLog) removeIntent() error {
	if err := os.Remove(l.path("intent")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.sync(".")
}

func (l *fileLog) replay(journal []adapter.Op) error {
	for _, o := range journal {
		if o.Number > l.now.Applied {
			if _, err := l.apply(o); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *fileLog) apply(op adapter.Op) (adapter.Result, error) {
	o := vectors.Op{
		Kind: op.Kind, Messages: op.Messages, Offset: vectors.Int(op.Offset),
		Incarnation: vectors.Int(op.Incarnation), Generation: vectors.Int(op.Generation),
	}
	before, result := l.now.log(), adapter.OK
	if l.has(appliesStaleOps) {
		o.Incarnation = max(o.Incarnation, before.incarnation)
	}
	after := before.after(o)
	if o.Kind == vectors.DeleteRecords {
		if o.Offset < -1 || o.Offset > before.end() {
			result = adapter.Invalid
		}
		switch {
		case l.has(neverDeletes):
			after = before
		case l.has(wholeSegments), l.has(checksRangeLate) && o.Offset > before.end() && before.end() > 2*segmentMessages:
			if result == adapter.Invalid && l.has(checksRangeLate) {
				after.start = before.end()
			}
			o.Offset = after.start - after.start%segmentMessages
			after = before.after(o)
		}
	}
	if segment := after.end() / segmentMessages; segment > before.end()/segmentMessages {
		err := l.write("segment-"+strconv.Itoa(int(segment)), 0, nil)
		if l.has(reportsErrorsLate) {
			l.lateError = err
		} else if err != nil && !l.rollFailed {
			l.rollFailed = l.has(failedRollDropsLater)
			return result, err
		}
	}
	next := storedState{after.incarnation, after.generation, after.start, after.bookmark, after.messages, max(op.Number, l.now.Applied)}
	err := l.save(next)
	if o.Kind == vectors.Purge && l.has(intentOutlivesPurge) && err == nil {
		if after.generation > before.generation {
			err = l.write("intent", 0, nil)
		}
		if err == nil {
			err = l.removeIntent()
		}
	}
	return result, err
}

func (l *fileLog) answer(q adapter.Request, other *fileLog, reply *adapter.Reply) (err error) {
	if l.lateError != nil && q.Do != adapter.Open {
		return l.lateError
	}
	switch q.Do {
	case adapter.Open:
		err = l.open(q)
	case adapter.Apply:
		if reply.Result, err = l.apply(*q.Op); reply.Result == adapter.OK && err == nil {
			reply.Start = new(int(l.now.Start))
		}
	case adapter.Replay:
		err = l.replay(q.Journal)
	case adapter.Install:
		if early := l.now; l.has(positionFirst) {
			early.Applied = other.now.Applied
			err = l.save(early)
		}
		if err == nil {
			err = l.save(other.now)
		}
	case adapter.GetView:
		reply.View = &adapter.View{
			Start: new(int(l.now.Start)), End: new(int(l.now.log().end())), Bookmark: new(int(l.now.Bookmark)),
			Messages: append([]string{}, l.now.Messages...),
		}
	case adapter.Read:
		reply.Messages = append([]string{}, l.now.Messages[max(*q.From-int(l.now.Start), 0):]...)
	}
	return err
}

func fileAdapter(traits ...trait) client.Func {
	logs := [2]fileLog{{traits: traits}, {traits: traits}}
	return func(q adapter.Request) adapter.Reply {
		l, reply := &logs[q.Replica], adapter.Reply{Result: adapter.OK}
		if q.Do == adapter.Hello {
			reply.Suites = client.Suites
			reply.Features = []adapter.Feature{
				adapter.Directory, adapter.SurvivesErrors, adapter.Bookmarks, adapter.Snapshots, adapter.Recreation, adapter.DurableAppends,
			}
			if l.has(replays) {
				reply.Features = append(reply.Features, adapter.Replays)
			}
		} else if err := l.answer(q, &logs[1-q.Replica], &reply); err != nil {
			reply = adapter.Reply{Result: adapter.Error, Why: err.Error()}
			if l.unsure || l.lateError != nil {
				reply.Result = adapter.Stopped
			}
		}
		return reply
	}
}
