package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Player sends a fixed script of requests to the broker, instead of randomly generated ones. Send and
// TryRead may be called concurrently for different clients. The other methods are not safe for concurrent use.
type Player struct {
	*Traffic
	mu sync.Mutex
	// newest is the last appended message, as long as no consumer can have got it. CatchUp waits until it is readable.
	newest message
	period settling
	racing bool // see BeginRace
	// writes holds the acknowledged appends and purges of the current topic, in order. It is
	// incomplete if uncertain is set, because a write has failed or raced.
	writes    []operation.Op
	uncertain bool
	// returning holds the pending returns of the messages that closed channels held.
	returning []operation.Op
	// endAtOutage is the end of the log at the latest call of Avoid.
	endAtOutage int64
	// dedupIDs holds each Ask.DedupID that has been sent.
	dedupIDs sync.Map
}

// Player returns a Player, which sends a fixed script of requests to the broker. The script's own
// messages may use the numbers 1 to reserved in their payloads. Any extra messages that the Player
// appends get higher numbers, so that payloads stay unique.
func (t *Traffic) Player(reserved int) *Player {
	t.scripted = true
	t.generator.payloads, t.generator.times = reserved, map[op.Payload]op.Timestamp{}
	return &Player{Traffic: t, period: settling{client: t.clients[0], canaries: adapter.Keys[1:], scripted: true}}
}

// Profile returns the version, contract and features of the broker that the script runs against.
func (p *Player) Profile() *adapter.Profile { return p.profile }

// Lines is the number of lines in the history so far.
func (p *Player) Lines() int { return p.recorder.lineCount() }

// Connect connects a client to any node that accepts it.
func (p *Player) Connect(ctx context.Context, client, nodes int) (err error) {
	for range nodes {
		if err = p.clients[client].connect(ctx); err == nil {
			break
		}
	}
	return err
}

// Send sends request o to the broker over the given client's connection, and records it in the
// history. It first fills in defaults for a poll's message limit and subject filter, and for an
// append's subject. The first result is the error that the client got in place of a reply, and the
// second says why o could not be sent.
func (p *Player) Send(ctx context.Context, client int, o *operation.Op) (failure, unsent error) {
	c := p.clients[client]
	if c.conn == nil {
		return nil, errors.New("the connection is closed")
	}
	send := func() error { return c.do(ctx, o) }
	switch ask := &o.Ask; o.F {
	case operation.Append:
		ask.Subject = cmp.Or(ask.Subject, p.defaultSubject())
		if ask.DedupID != "" {
			_, o.Again = p.dedupIDs.LoadOrStore(ask.DedupID, true)
		}
	case operation.Poll:
		limit := readSize
		if ask.Max != nil {
			limit = int(*ask.Max)
		}
		plain := pollRequest(p.profile, ask.Strategy, ask.Key, ask.At, limit).Ask
		ask.Timestamp = cmp.Or(ask.Timestamp, plain.Timestamp)
		if ask.Max = plain.Max; ask.Strategy == op.Next {
			ask.Subject = plain.Subject
		} else if plain.At != nil {
			ask.At = plain.At
		}
	case operation.Count:
		if !p.racing && p.period.settled {
			send = func() error {
				counts := []operation.Op{*o}
				err := c.awaitCounts(ctx, counts, nil)
				*o = counts[0]
				return err
			}
		}
	case operation.DeleteConsumer:
		p.period.deletedConsumers.Store(ask.Key, true)
	case operation.RecreateTopic:
		if !p.profile.Has(operation.FeatureRecreateTopic) {
			send = func() error {
				ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
				defer cancel()
				return p.recreate(ctx, o)
			}
		}
	case operation.Settle, operation.Return:
		i := slices.IndexFunc(c.held, func(d delivery) bool {
			return d.payload == ask.Payloads[0] && (d.key == ask.Key || p.profile.Has(adapter.Channels))
		})
		if i < 0 {
			return nil, fmt.Errorf("%s was not delivered to %s on this connection", ask.Payloads[0], ask.Key)
		}
		*o = c.held[i].request(o.F)
		c.held = slices.Delete(c.held, i, i+1)
		send = func() error {
			o.Line = p.Lines() + 1
			return c.sendAck(ctx, *o)
		}
	}
	failure = send()
	p.sent(o, failure)
	return failure, nil
}

// defaultSubject is the subject of an append that names none. Every consumer reads it.
func (p *Player) defaultSubject() string {
	if p.profile.Has(operation.FeatureSubjects) {
		return p.profile.Subjects().Names[0]
	}
	return ""
}

// sent updates the Player after it has sent request o. It remembers the newest appended message, so
// that the Player can later wait until that message is readable. After a failed request, it records
// that the broker can no longer be assumed to be up to date.
func (p *Player) sent(o *operation.Op, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if failure != nil {
		p.unsettle()
	}
	if o.F == operation.Append || o.Removes() || o.Repositions() {
		p.period.settled = false // the checker ends the period too
	}
	p.remember(o, failure)
	p.ledger.add(o, failure, len(p.down) > 0)
	p.trackReturns(o)
	switch {
	case o.F == operation.Append && failure == nil && !o.Again && o.Answer.Code == op.OK && (o.Ask.Subject == "" || o.Ask.Subject == p.profile.Subjects().Names[0]):
		p.newest = message{payload: o.Ask.Payloads[len(o.Ask.Payloads)-1]}
	case o.Writes() && o.F != operation.Settle && o.F != operation.Return && o.F != operation.StoreBookmark:
		p.newest = message{}
	}
}

// remember adds an append or a purge to p.writes.
func (p *Player) remember(o *operation.Op, failure error) {
	switch {
	case o.F == operation.RecreateTopic:
		p.writes, p.uncertain = nil, failure != nil || p.racing
	case o.F != operation.Append && !o.Removes():
	case failure != nil || o.Process != 0:
		p.uncertain = true
	case o.Answer.Code == op.OK && !p.isDuplicate(o):
		write := operation.Op{F: o.F, Ask: o.Ask, Outcome: operation.Answered}
		write.Ask.DedupID, write.Ask.Gradual = "", false
		if o.F == operation.Append && o.Answer.Position != nil {
			write.Answer.Position = plain(o.Answer.Position)
		}
		p.writes = append(p.writes, write)
	}
}

// isDuplicate reports whether the broker has answered a retry with the position of an earlier append.
func (p *Player) isDuplicate(o *operation.Op) bool {
	return o.Again && o.Answer.Position != nil && slices.ContainsFunc(p.writes, func(w operation.Op) bool {
		return w.Answer.Position != nil && w.Answer.Position.Offset == o.Answer.Position.Offset
	})
}

// RunCase runs one of the broker's protocol cases.
func (p *Player) RunCase(ctx context.Context, name string) error {
	b, ok := p.broker.(adapter.Conforming)
	if !ok {
		return adapter.Setup(errors.New("this target has no protocol cases"))
	}
	return b.RunCase(ctx, name)
}

// removed lists the messages that the script's purges have removed from the log, according to the
// contract's model. It is empty if that is not known.
func (p *Player) removed() (messages []message) {
	c := p.profile.Contract()
	rules := c.SequentialRules()
	rules.Opaque = c.HasOpaquePositions()
	if rules.Holes = rules.Opaque || rules.Cursors; p.uncertain || rules.Kind == broker.Queue {
		return nil
	}
	contents, ok := problem.Execute(rules, p.writes)
	stored := map[op.Payload]bool{}
	for _, m := range contents.Stored {
		stored[m.Payload] = true
	}
	for _, o := range p.writes {
		for _, payload := range o.Ask.Payloads {
			if ok && !stored[payload] {
				messages = append(messages, message{payload, o.Answer.Position})
			}
		}
	}
	return messages
}

func (p *Player) unsettle() {
	if p.period.settled {
		p.period.settled = false
		p.recorder.Fault(unsettled, "a request failed")
	}
}

// retry calls f on the first client until it succeeds or ctx is done.
func (p *Player) retry(ctx context.Context, f func() error) error {
	return p.clients[0].retry(ctx, ctx, false, func() error {
		err := f()
		if err != nil {
			p.unsettle()
		}
		return err
	})
}

// retryWithLeaders is like retry, but calls f only when the topic and its consumers have leaders.
func (p *Player) retryWithLeaders(ctx context.Context, f func() error) error {
	return p.retry(ctx, func() error {
		if err := p.checkLeaders(ctx); err != nil {
			return err
		}
		return f()
	})
}

// retryHealed is retryWithLeaders for a time at which no fault is active.
func (p *Player) retryHealed(ctx context.Context, f func() error) error {
	return p.retryWithLeaders(ctx, p.period.orDisagreement(ctx, f))
}

// Recover waits until the broker answers after a fault, by retrying a read of its log and consumer
// offsets. If the broker can be read only by consuming, Recover retries an append instead.
func (p *Player) Recover(ctx context.Context) error {
	p.newest = message{}
	for _, c := range p.clients[1:] {
		c.disconnect()
	}
	return p.retryHealed(ctx, func() error {
		before := p.Lines()
		err := p.period.inspect(ctx, false)
		if err == nil && p.Lines() == before {
			_, err = p.period.append(ctx, 1)
		}
		if err == nil { // in a batch the other scripts pause meanwhile, so their requests do not slow the node's start
			err = p.period.awaitReplicas(ctx)
		}
		return err
	})
}

// CatchUp marks in the history that reads must be up to date from now on. If the broker's contract
// allows stale reads, it first waits until the newest message is readable. If the script has left no
// suitable message, and the broker cannot report its lag, CatchUp appends one and waits for that.
func (p *Player) CatchUp(ctx context.Context) error {
	return p.retry(ctx, func() error { return p.catchUp(ctx, p.profile.Contract().AllowsLateReads() && !p.period.reportsLag()) })
}

func (p *Player) catchUp(ctx context.Context, needsMessage bool) error {
	s, w := &p.period, p.newWait(ctx)
	if p.profile.Contract().AllowsLatePurges() {
		p.newest = message{}
		if err := s.awaitPurges(ctx, w, nil); err != nil {
			return err
		}
	}
	if err := s.restore(ctx, w); err != nil {
		return err
	}
	last := p.newest
	p.newest = message{} // the wait may deliver it
	if last.payload == "" && needsMessage {
		appended, err := s.append(ctx, 1)
		if err != nil {
			return err
		}
		last = appended[0]
		ask := operation.Ask{Payloads: []op.Payload{last.payload}, Subject: p.defaultSubject()}
		p.remember(&operation.Op{F: operation.Append, Ask: ask, Answer: operation.Answer{Position: last.at}}, nil)
	}
	return s.beginPeriod(ctx, w, last)
}

// Read reads the log and the consumer offsets in every way that the broker offers, and changes nothing.
// It does not wait for the consumers' elections, so that a script can remove messages while a consumer has no leader.
func (p *Player) Read(ctx context.Context) error {
	return p.retry(ctx, func() error {
		err := p.settleIfQuiet(ctx)
		if _, faultFree := p.recorder.Faults(); err == nil && faultFree && p.period.purgesApart() {
			err = p.period.awaitPurges(ctx, p.newWait(ctx), nil)
		}
		if err == nil {
			err = p.period.inspectAndCount(ctx)
		}
		if err == nil {
			err = p.readAround(ctx, p.removed())
		}
		return err
	})
}

// TryRead reads the log and the consumer offsets once, if it can connect.
func (p *Player) TryRead(ctx context.Context, client int) error {
	if c := p.clients[client]; c.connect(ctx) == nil {
		return c.inspect(ctx, false)
	}
	return nil
}

// ExpectHold tells the player that its script has a hold-call step.
func (p *Player) ExpectHold() { p.period.holds = true }

// BeginRace must precede requests that overlap, and end must follow them. holds is set if a call is held meanwhile.
func (p *Player) BeginRace(holds bool) (end func()) {
	if p.racing = true; holds {
		p.period.settled = false
	}
	return func() { p.racing, p.newest = false, message{} } // the order of the replies need not be that of the effects
}

// settleIfQuiet begins a settled period if no fault is active, and if that changes nothing in the broker.
func (p *Player) settleIfQuiet(ctx context.Context) error {
	s, w := &p.period, p.newWait(ctx)
	_, faultFree := p.recorder.Faults()
	consumersExist := s.settled || !p.profile.Has(operation.FeatureDeleteConsumer)
	if s.settled = faultFree && s.settlesAtOnce() && consumersExist; !s.settled {
		return nil
	}
	if s.reportsLag() && p.profile.Has(operation.FeaturePollNext) {
		if err := s.awaitConsumers(ctx, w, ""); err != nil {
			s.settled = false
			return err
		}
	}
	s.markSettled(w)
	return nil
}

func (p *Player) readAround(ctx context.Context, removed []message) error {
	var purged *operation.Position
	if len(removed) > 0 {
		purged = removed[len(removed)-1].at
	}
	var times []op.Timestamp
	for _, write := range p.writes {
		for _, m := range write.Ask.Payloads {
			if t := p.generator.timeOf(m); t != nil {
				times = append(times, *t)
			}
		}
	}
	return p.period.askAll(ctx, purged, times...)
}

// TimeOf returns the timestamp of a message, or nil if it is unknown. If no reply has shown it yet, a client
// reads the message at its position.
func (p *Player) TimeOf(ctx context.Context, client int, m op.Payload, at *operation.Position) *op.Timestamp {
	if p.generator.timeOf(m) == nil && at != nil && p.profile.Has(operation.FeaturePollOffset) {
		_, _ = p.Send(ctx, client, new(pollRequest(p.profile, op.AtOffset, "", plain(at), 1))) // the history records any error
	}
	return p.generator.timeOf(m)
}

// ReadBack performs the final reads after a script of requests. It first reads the state that the
// script left, and drains all consumers but one. It then makes sure that the log holds a new message,
// and waits until the broker is up to date. Finally it reads the log and the consumer offsets again,
// drains every consumer, and compares the replicas.
func (p *Player) ReadBack(ctx context.Context) error {
	return p.retryHealed(ctx, func() error {
		err, removed := p.awaitReturns(ctx), p.removed()
		undisturbed := p.newest.payload == "" // otherwise the script has ended with an append
		if err == nil && undisturbed {
			var payloads []op.Payload
			for _, m := range removed {
				payloads = append(payloads, m.payload)
			}
			err = p.period.readUndisturbed(ctx, payloads, adapter.Keys[0], adapter.Keys[2])
		}
		if err == nil && undisturbed {
			err = p.readAround(ctx, removed)
		}
		if err == nil && undisturbed {
			err = p.period.countBeforeAppend(ctx)
		}
		if err == nil {
			err = p.catchUp(ctx, true)
		}
		if err == nil {
			err = p.period.readEverything(ctx, 0)
		}
		if err == nil && !undisturbed {
			err = p.readAround(ctx, removed)
		}
		if err == nil {
			err = p.period.readSurvivors(ctx)
		}
		if err == nil {
			err = p.period.compareReplicas(ctx)
		}
		return err
	})
}
