package contract

import (
	"slices"

	"purgelab/model/operation"
)

// plainWrite is one kind of write to a plainBroker.
type plainWrite struct {
	// before, if not nil, returns further requests that the write needs.
	before func(b *plainBroker) []string
	// request is the row without its reply. In it, @1 and @2 are the positions of the second and the third message.
	request string
	// apply executes the write, and returns its reply.
	apply func(b *plainBroker) string
	// after, if not nil, returns the requests without which no read shows the write.
	after func(b *plainBroker) []string
	// mustFail says that a correct broker refuses the write, and ofReplica that it goes to plainBroker.replica.
	mustFail, ofReplica bool
}

// writeName names a request, or one with an argument that changes its effect.
func writeName(f string, option operation.Fields) string {
	if option == 0 {
		return f
	}
	return f + " with " + option.String()
}

// neutralOptions are the arguments of writes that change no effect, or that only another write can show.
var neutralOptions = map[string]string{
	"append with subject":       "the other appends under nats and redis have one",
	"append with timestamp":     "it is data, like the payload",
	"append with tombstone":     "it is data until a cleaner runs, which TestHarmsOfACleaner falsifies",
	"poll with subject":         "it selects what is read",
	"poll with isolation_level": "it selects what is read",
}

func silently(change func(b *plainBroker)) func(*plainBroker) string {
	return func(b *plainBroker) string {
		change(b)
		return ""
	}
}

// nth returns the position of a message of plainBroker.prepare.
func (b *plainBroker) nth(n int) int { return newPlainBroker(b.Contract).start + n }

func appendW(b *plainBroker) string { return b.append(plainMessage{payload: "w", subject: "a"}) }

func removeBelowThird(b *plainBroker) string {
	return b.remove(func(m plainMessage) bool { return m.at < b.nth(2) })
}

func deleteSecond(b *plainBroker) { b.remove(func(m plainMessage) bool { return m.at == b.nth(1) }) }

func deleteConsumer(b *plainBroker) []string {
	b.noConsumer = true
	return []string{"delete-consumer key=c"}
}

func createConsumer(at func(b *plainBroker) int) func(*plainBroker) string {
	return silently(func(b *plainBroker) {
		if b.noConsumer {
			b.noConsumer = false
			b.seek(at(b))
		}
	})
}

func deleteTopic(b *plainBroker) {
	*b = newPlainBroker(b.Contract)
	b.noTopic, b.managesTopic = true, true
}

func appendInTransaction(b *plainBroker) string {
	b.inTransaction = true
	return b.append(plainMessage{payload: "w", open: true})
}

// storeInTransaction stores the position of the third message. That shows at once if the transaction has committed.
func storeInTransaction(b *plainBroker) string {
	b.pending = b.nth(3)
	if b.committed {
		b.endTransaction(true)
	}
	return ""
}

const (
	commitRow, abortRow = "end-transaction transactional_id=t committed=true", "end-transaction transactional_id=t committed=false"
	// fencingRow is the abort by a newer producer.
	fencingRow = abortRow + ` on_wire={"fences":true}`
)

var (
	transactionalAppend = plainWrite{request: "append payloads=w transactional_id=t", apply: appendInTransaction}
	transactionalStore  = plainWrite{request: "store-bookmark key=c at=2 transactional_id=t", apply: storeInTransaction}
)

func ending(commits bool, rows ...string) func(*plainBroker) []string {
	return func(b *plainBroker) []string {
		b.inTransaction = true
		b.endTransaction(commits)
		return rows
	}
}

// inEachTransaction puts a write into a transaction that commits, aborts, stays open, is fenced, or times out. A client
// learns of a timeout only when its commit is refused, and a recording has it as an abort.
func inEachTransaction(w plainWrite) (variants []plainWrite) {
	const refusedCommit = commitRow + " outcome=fail"
	for _, w.after = range []func(*plainBroker) []string{
		ending(true, commitRow), ending(false, abortRow), nil, ending(false, fencingRow, refusedCommit), ending(false, refusedCommit),
	} {
		variants = append(variants, w)
	}
	return variants
}

// endsOf returns the ends of a transaction with one write: its commit, its abort, its fencing, and the commits after a
// fencing and after a timeout.
func endsOf(w plainWrite) []plainWrite {
	end := func(request string, commits bool, earlier func(*plainBroker) []string) plainWrite {
		return plainWrite{
			before: func(b *plainBroker) []string {
				rows := []string{w.request + w.apply(b)}
				if earlier != nil {
					rows = append(rows, earlier(b)...)
				}
				return rows
			},
			request: request, apply: silently(func(b *plainBroker) { b.endTransaction(commits) }), mustFail: earlier != nil,
		}
	}
	return []plainWrite{
		end(commitRow, true, nil), end(abortRow, false, nil), end(fencingRow, false, nil),
		end(commitRow, true, ending(false, fencingRow)), end(commitRow, true, ending(false)),
	}
}

// plainWrites holds, by writeName, the variants of each write.
var plainWrites = map[string][]plainWrite{
	"append":               {{request: "append payloads=w", apply: appendW}},
	"append with dedup_id": {{request: "append payloads=w dedup_id=d", apply: appendW}},
	"append with rollup": {{request: "append payloads=w subject=a rollup=subject", apply: func(b *plainBroker) string {
		b.remove(func(m plainMessage) bool { return m.subject == "a" })
		return appendW(b)
	}}},
	"append with transactional_id":         inEachTransaction(transactionalAppend),
	"store-bookmark with transactional_id": inEachTransaction(transactionalStore),
	"end-transaction":                      slices.Concat(endsOf(transactionalAppend), endsOf(transactionalStore)),
	"register":                             {{request: "register", ofReplica: true, apply: func(b *plainBroker) string { return b.replica.register() }}},
	"new-incarnation":                      {{request: "new-incarnation", ofReplica: true, apply: func(b *plainBroker) string { return b.replica.newIncarnation() }}},
	"poll": {{request: "poll key=c max=1", apply: func(b *plainBroker) string {
		if b.isLog() {
			return b.records(b.from(b.next)[:min(1, len(b.from(b.next)))])
		}
		return b.deliver(1, b.base.AlwaysAdvances)
	}}},
	"poll with auto_commit": {{request: "poll key=c max=1 auto_commit=true", apply: func(b *plainBroker) string { return b.deliver(1, true) }}},
	"settle":                {{request: "settle key=c payloads=m0", apply: silently(func(b *plainBroker) { b.held = nil }), after: (*plainBroker).closeChannel}},
	"return": {{request: "return key=c payloads=m0", apply: silently(func(b *plainBroker) {
		b.returned, b.held = slices.Concat(b.returned, b.held), nil
	})}},
	"store-bookmark": {{request: "store-bookmark key=c at=@2", apply: silently(func(b *plainBroker) {
		if b.isLog() || b.next <= b.nth(2) {
			b.seek(b.nth(3))
		}
	})}},
	"delete-bookmark":    {{request: "delete-bookmark key=c", apply: silently(func(b *plainBroker) { b.marked, b.next = false, 0 })}},
	"delete-records":     {{request: "delete-records at=@2", apply: removeBelowThird}},
	"purge":              {{request: "purge", apply: (*plainBroker).purge}},
	"purge with key":     {{request: "purge key=c", apply: (*plainBroker).purge}},
	"purge with at":      {{request: "purge at=@2", apply: removeBelowThird}},
	"purge with subject": {{request: "purge subject=a", apply: func(b *plainBroker) string { return b.remove(func(m plainMessage) bool { return m.subject == "a" }) }}},
	"purge with keep": {{request: "purge keep=1", apply: func(b *plainBroker) string {
		return b.remove(func(m plainMessage) bool { return m.at < b.end-1 })
	}}},
	"create-consumer":            {{before: deleteConsumer, request: "create-consumer key=c at=@2", apply: createConsumer(func(b *plainBroker) int { return b.nth(2) })}},
	"create-consumer with which": {{before: deleteConsumer, request: "create-consumer key=c which=latest", apply: createConsumer(func(b *plainBroker) int { return b.end })}},
	"delete-consumer":            {{request: "delete-consumer key=c", apply: silently(func(b *plainBroker) { b.noConsumer = true })}},
	"seek-consumer":              {{request: "seek-consumer key=c at=@2", apply: silently(func(b *plainBroker) { b.seek(b.nth(2)) })}},
	"delete-message":             {{request: "delete-message at=@1", apply: silently(deleteSecond)}},
	"erase-message":              {{request: "erase-message at=@1", apply: silently(deleteSecond)}},
	"delete-topic":               {{request: "delete-topic", apply: silently(deleteTopic)}},
	"recreate-topic":             {{request: "recreate-topic", apply: silently(func(b *plainBroker) { *b = newPlainBroker(b.Contract) })}},
	"create-topic": {{
		before: func(b *plainBroker) []string {
			if b.id == operation.Pulsar { // it has no deletion, so a creation changes nothing
				return nil
			}
			rows := b.observe()
			deleteTopic(b)
			return append(rows, "delete-topic", settledRow)
		},
		request: "create-topic",
		apply:   silently(func(b *plainBroker) { b.noTopic = false }),
	}},
}
