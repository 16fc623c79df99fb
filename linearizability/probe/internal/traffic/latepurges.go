package traffic

import (
	"maps"
	"slices"
	"sync"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// latePurges lists the messages that acknowledged purges must remove, under a contract that lets a purge apply after its
// reply. The probe uses it to know what to wait for. It decides no verdict, and is safe for concurrent use.
type latePurges struct {
	mu sync.Mutex
	// stored holds the acknowledged messages that no purge has selected yet, in the order of their replies.
	stored []storedMessage
	// due holds, for each selected message, when the first purge that selects it was acknowledged.
	due map[op.Payload]time.Time
}

type storedMessage struct {
	payload op.Payload
	subject string
	// offset is -1 if it is not known. acknowledged is the length of the history at the append's reply.
	offset       int64
	acknowledged int
}

// add takes a request that has its answer. lines is the length of the history by then.
func (l *latePurges) add(o *operation.Op, lines int, opaque bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case o.Answer.Code != op.OK || o.Again:
	case o.F == operation.RecreateTopic:
		l.stored, l.due = nil, nil
	case o.F == operation.Append:
		for i, payload := range o.Ask.Payloads {
			m := storedMessage{payload: payload, subject: o.Ask.Subject, offset: -1, acknowledged: lines}
			if at := o.Answer.Position; at != nil && !opaque {
				m.offset = at.Offset + int64(i)
			}
			l.stored = append(l.stored, m)
		}
	case o.F == operation.DeleteRecords, o.F == operation.Purge && o.Ask.Key == "":
		l.addPurge(o)
	}
}

func (l *latePurges) addPurge(purge *operation.Op) {
	selected := slices.DeleteFunc(slices.Clone(l.stored), func(m storedMessage) bool { return !m.isSelectedBy(purge) })
	if keep := purge.Ask.Keep; keep != nil {
		slices.SortStableFunc(selected, func(a, b storedMessage) int { return int(a.offset - b.offset) })
		selected = selected[:max(len(selected)-int(*keep), 0)]
	}
	if l.due == nil {
		l.due = map[op.Payload]time.Time{}
	}
	for _, m := range selected {
		l.due[m.payload] = time.Now()
	}
	l.stored = slices.DeleteFunc(l.stored, func(m storedMessage) bool { return !l.due[m.payload].IsZero() })
}

func (m storedMessage) isSelectedBy(purge *operation.Op) bool {
	switch ask := &purge.Ask; {
	case m.acknowledged >= purge.Line: // the purge may have come first
		return false
	case ask.Subject != "" && ask.Subject != m.subject:
		return false
	case ask.At == nil, purge.F == operation.DeleteRecords && ask.At.Offset == -1:
		return true
	}
	return m.offset >= 0 && m.offset < purge.Ask.At.Offset
}

// pending returns a copy of l.due, which is not nil.
func (l *latePurges) pending() map[op.Payload]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := map[op.Payload]time.Time{}
	maps.Copy(due, l.due)
	return due
}

// forget drops the messages for which the probe has waited.
func (l *latePurges) forget(awaited map[op.Payload]time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.due, func(m op.Payload, _ time.Time) bool { return !awaited[m].IsZero() })
}

// purgeDelays is what the probe has seen of the time that a purge takes after its reply.
type purgeDelays struct {
	// longest is the longest time for which a purged message was still read. bound is the shortest time within which
	// a purge was found applied, or 0 if none was.
	longest, bound time.Duration
}

// margin returns the wait for a purge that cannot be observed. It is limit if nothing is known.
func (d purgeDelays) margin(limit time.Duration) time.Duration {
	if d.bound == 0 {
		return limit
	}
	return max(2*d.longest, 2*d.bound, minPurgeMargin)
}
