package contract

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/model/broker"
	"purgelab/model/operation"
)

// plainBroker is a correct broker of any contract, with one consumer. It is a value, so a test can execute a write on a
// copy, or twice. Each method returns rows in the notation of sequentialTable.
type plainBroker struct {
	*Contract
	log        []plainMessage
	start, end int
	// next is the position at which the consumer continues, and marked says that it has a bookmark.
	next   int
	marked bool
	// held are the consumer's unacknowledged messages, and returned those that come again first.
	held, returned      []plainMessage
	noConsumer, noTopic bool
	// inTransaction says that the history has a transaction, and so reads with read_committed.
	inTransaction bool
	// pending is the position after a bookmark that a transaction has stored, or 0, and committed that transaction's outcome.
	pending   int
	committed bool
	// replica is the state of the requests that only purgelab's replicas have.
	replica plainReplica
	// managesTopic says that the history deletes the topic, and so makes sure that it exists before each later write.
	managesTopic bool
}

type plainMessage struct {
	payload, subject string
	at               int
	// open and aborted are the states of its transaction, if that has not committed.
	open, aborted bool
}

func newPlainBroker(c *Contract) plainBroker {
	b := plainBroker{Contract: c}
	if c.base.Kind == broker.Stream {
		b.start, b.end, b.next = 1, 1, 1
	}
	return b
}

func (b *plainBroker) isLog() bool   { return b.base.Kind == broker.Log }
func (b *plainBroker) isQueue() bool { return b.base.Kind == broker.Queue }

func (b *plainBroker) position(at int) string {
	if b.isQueue() {
		return ""
	}
	return fmt.Sprint(" position=", at)
}

func (b *plainBroker) records(messages []plainMessage) string {
	var cells []string
	for _, m := range messages {
		if b.isQueue() {
			cells = append(cells, m.payload)
		} else {
			cells = append(cells, fmt.Sprint(m.at, "=", m.payload))
		}
	}
	return " records=" + strings.Join(cells, ";")
}

func (b *plainBroker) append(m plainMessage) (reply string) {
	m.at = b.end
	b.log, b.end = append(slices.Clip(b.log), m), b.end+1
	return b.position(m.at)
}

// remove removes the selected messages, and returns the reply to a purge.
func (b *plainBroker) remove(selects func(plainMessage) bool) (reply string) {
	before := len(b.log)
	b.log, b.start = slices.DeleteFunc(slices.Clone(b.log), selects), b.end
	if len(b.log) > 0 {
		b.start = b.log[0].at
	}
	if b.isLog() {
		return b.position(b.start)
	}
	return fmt.Sprint(" count=", before-len(b.log))
}

func (b *plainBroker) purge() (reply string) {
	switch {
	case b.base.Restarts:
		*b = newPlainBroker(b.Contract)
		return ""
	case b.base.Cursors:
		b.seek(b.end)
		return ""
	case b.isQueue():
		ready := len(b.returned) + len(b.from(b.next))
		b.returned, b.next = nil, b.end
		return fmt.Sprint(" count=", ready)
	}
	return b.remove(func(plainMessage) bool { return true })
}

func (b *plainBroker) seek(at int) { b.next, b.held, b.returned = at, nil, nil }

func (b *plainBroker) from(at int) []plainMessage {
	visible := b.log
	if n := slices.IndexFunc(b.log, func(m plainMessage) bool { return m.open }); n >= 0 {
		visible = b.log[:n]
	}
	return slices.DeleteFunc(slices.Clone(visible), func(m plainMessage) bool { return m.at < at || m.aborted })
}

// deliver gives the consumer up to limit messages, and returns the reply.
func (b *plainBroker) deliver(limit int, acknowledges bool) (reply string) {
	stored := func(m plainMessage) bool { return slices.Contains(b.log, m) }
	got := slices.Concat(slices.DeleteFunc(slices.Clone(b.returned), func(m plainMessage) bool { return !stored(m) }), b.from(b.next))
	got = got[:min(limit, len(got))]
	if b.noConsumer {
		got = nil
	}
	for _, m := range got {
		b.next, b.marked, b.returned = max(b.next, m.at+1), true, nil
		if !acknowledges {
			b.held = append(slices.Clip(b.held), m)
		}
	}
	return b.records(got)
}

// endTransaction also reverses an earlier outcome, which only a wrong broker asks for.
func (b *plainBroker) endTransaction(commits bool) {
	b.log, b.committed = slices.Clone(b.log), commits
	for n := range b.log {
		if m := &b.log[n]; m.open || m.aborted && commits {
			m.open, m.aborted = false, !commits
		}
	}
	if commits && b.pending > 0 {
		b.next, b.pending = b.pending, 0
	}
}

// prepare returns the requests after which each kind of write has something to change.
func (b *plainBroker) prepare() (rows []string) {
	for n, subject := range []string{"a", "b", "a", "b"} {
		m := plainMessage{payload: fmt.Sprint("m", n), subject: subject}
		rows = append(rows, "append payloads="+m.payload+b.subject(subject)+b.append(m))
	}
	if !b.isQueue() { // it shows that no message predates the history
		rows = append(rows, "poll strategy=first max=99"+b.records(b.log))
	}
	if b.isLog() {
		b.next, b.marked = 1, true
		return append(rows, "store-bookmark key=c at=0")
	}
	return append(rows, "poll key=c max=1"+b.deliver(1, b.base.AlwaysAdvances))
}

func (b *plainBroker) subject(name string) string {
	if b.id != operation.NATS && b.id != operation.Redis {
		return ""
	}
	return " subject=" + name
}

// writeLater returns writes whose effect depends on their order with any other.
func (b *plainBroker) writeLater() (rows []string) {
	if b.managesTopic {
		b.noTopic, rows = false, []string{"create-topic", settledRow}
	}
	rows = append(rows, "append payloads=z"+b.subject("a")+b.append(plainMessage{payload: "z", subject: "a"}))
	switch {
	case b.isLog():
		b.next, b.marked, b.pending = b.end, true, 0
		rows = append(rows, fmt.Sprint("store-bookmark key=c at=", b.end-1))
	case b.noConsumer:
		b.noConsumer = false
		b.seek(b.start)
		rows = append(rows, "create-consumer key=c")
	case b.id == operation.NATS:
		b.seek(b.end - 1)
		rows = append(rows, fmt.Sprint("seek-consumer key=c at=", b.end-1))
	}
	return rows
}

const settledRow, requeueRow = "settled process=nemesis", "return key=c payloads=m0"

// observe returns the reads that show the whole state. The consumer of a stream or a queue gets all that is due.
func (b *plainBroker) observe() []string {
	rows := []string{settledRow}
	if b.noTopic {
		b.noTopic, rows = false, append(rows, "poll key=c max=99 outcome=fail", "create-topic", settledRow)
	}
	if !b.isQueue() {
		rows = append(rows, "poll strategy=first max=99"+b.records(b.log))
	}
	if b.inTransaction {
		rows = append(rows, "poll strategy=first max=99 isolation_level=read_committed"+b.records(b.from(0)))
	}
	switch {
	case !b.isLog():
		return append(rows, "poll key=c max=99 auto_commit=true"+b.deliver(99, true))
	case b.marked:
		rows = append(rows, "get-bookmark key=c"+b.position(b.next-1))
	default:
		rows = append(rows, "get-bookmark key=c found=false")
	}
	return append(rows, "list-offsets which=earliest"+b.position(b.start), "list-offsets which=latest"+b.position(b.end))
}

// closeChannel returns the row with which a consumer loses its connection, so that its unacknowledged messages come again.
func (b *plainBroker) closeChannel() []string {
	b.returned, b.held = slices.Concat(b.returned, b.held), nil
	if b.isQueue() {
		return []string{requeueRow + " outcome=info"}
	}
	return nil
}
